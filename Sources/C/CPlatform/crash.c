// Reports a crash from its signal handler, which may neither allocate nor lock.

#define _GNU_SOURCE
#include "cplatform.h"

#include <signal.h>
#include <stdatomic.h>
#include <time.h>
#include <unistd.h>
#include <unwind.h>

enum { FRAMES_MAX = 48, PREFIX_BYTES_MAX = 200, TIMEOUT_NANOSECONDS = 500 * 1000 * 1000 };

// The signals that the Swift runtime catches otherwise (CrashHandlerLinux.cpp in Swift 6.3).
static const struct {
    int number;
    const char *name;
} fatal[] = {
    {SIGQUIT, "SIGQUIT"}, {SIGABRT, "SIGABRT"}, {SIGBUS, "SIGBUS"},   {SIGFPE, "SIGFPE"},
    {SIGILL, "SIGILL"},   {SIGSEGV, "SIGSEGV"}, {SIGTRAP, "SIGTRAP"},
};
enum { FATAL_COUNT = sizeof fatal / sizeof fatal[0] };

// The linker defines the bounds of the program's code.
extern const char __executable_start[], etext[];

static timer_t watchdog;
static volatile sig_atomic_t first_signal;
static atomic_flag is_reporting = ATOMIC_FLAG_INIT;
static char line[PREFIX_BYTES_MAX + FRAMES_MAX * sizeof " 0x0123456789abcdef"];
static size_t length;

static void append(const char *text) {
    while (*text && length < sizeof line) line[length++] = *text++;
}

// Appends an address of the program as an offset, which is what addr2line takes.
static _Unwind_Reason_Code append_frame(struct _Unwind_Context *context, void *counter) {
    int *frames = counter;
    uintptr_t address = _Unwind_GetIP(context);
    if (address == 0) return _URC_END_OF_STACK;
    if (address >= (uintptr_t)__executable_start && address < (uintptr_t)etext) {
        address -= (uintptr_t)__executable_start;
    }
    char digits[17] = {0};
    char *first = digits + 16;
    do *--first = "0123456789abcdef"[address & 15];
    while (address >>= 4);
    append(*frames == 0 ? "0x" : " 0x");
    append(first);
    return ++*frames < FRAMES_MAX ? _URC_NO_REASON : _URC_END_OF_STACK;
}

static void give_up(int unused) {
    (void)unused;
    _exit(128 + first_signal);
}

static void report_crash(int number) {
    // The first thread that crashes ends the process.
    if (atomic_flag_test_and_set(&is_reporting)) {
        for (;;) pause();
    }
    first_signal = number;
    // The unwinder may wait for a lock, and the log may be a full pipe.
    signal(SIGALRM, give_up);
    const struct itimerspec timeout = {.it_value = {.tv_nsec = TIMEOUT_NANOSECONDS}};
    timer_settime(watchdog, 0, &timeout, NULL);

    append("{\"level\":\"critical\",\"msg\":\"the node has crashed\",\"signal\":\"");
    for (int index = 0; index < FATAL_COUNT; index++) {
        if (fatal[index].number == number) append(fatal[index].name);
    }
    append("\",\"addresses\":\"");
    int frames = 0;
    _Unwind_Backtrace(append_frame, &frames);
    append("\"}\n");
    // Nothing can be done about an error here.
    (void)!write(STDERR_FILENO, line, length);

    // The default action leaves the exit status and the core dump of this signal.
    const struct itimerspec never = {0};
    timer_settime(watchdog, 0, &never, NULL);
    signal(number, SIG_DFL);
    sigset_t own;
    sigemptyset(&own);
    sigaddset(&own, number);
    pthread_sigmask(SIG_UNBLOCK, &own, NULL);
    raise(number);
    // The kernel drops that signal if the node is the first process of a container.
    give_up(number);
}

void cplatform_report_crashes(void) {
    // The unwinder initializes itself at its first use.
    int frames = 0;
    _Unwind_Backtrace(append_frame, &frames);
    length = 0;

    struct sigevent expiry = {.sigev_notify = SIGEV_SIGNAL, .sigev_signo = SIGALRM};
    // A prompt exit matters more than a report, so there is none without the timer.
    const int has_timer = timer_create(CLOCK_MONOTONIC, &expiry, &watchdog) == 0;
    struct sigaction action = {.sa_flags = SA_ONSTACK};
    action.sa_handler = has_timer ? report_crash : SIG_DFL;
    sigfillset(&action.sa_mask);
    sigdelset(&action.sa_mask, SIGALRM);
    for (int index = 0; index < FATAL_COUNT; index++) sigaction(fatal[index].number, &action, NULL);
}
