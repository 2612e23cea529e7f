// A switch with delay and a rate limit, for a kernel without netem.
//
//     switch PREFIX MEGABITS MICROSECONDS...
//
// Creates the TUN devices PREFIX1 to PREFIXn. An IPv4 packet goes to the device that the last byte of its
// destination names. Each host sends and receives at most MEGABITS a second, and has a cable with its own
// delay to the switch: a round trip takes twice the sum of two delays.
#define _GNU_SOURCE
#include <fcntl.h>
#include <linux/if.h>
#include <linux/if_tun.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <time.h>
#include <unistd.h>

enum { HOSTS_MAX = 8, QUEUE = 4096, MTU = 9000 };
struct packet { double due; int size; unsigned char bytes[MTU]; };
static struct queue { struct packet *packets; unsigned head, tail; double busy_until; } uplinks[HOSTS_MAX], downlinks[HOSTS_MAX];
static double rate;
static struct pollfd devices[HOSTS_MAX];

static double now(void) {
    struct timespec time;
    clock_gettime(CLOCK_MONOTONIC, &time);
    return time.tv_sec + time.tv_nsec / 1e9;
}

// Queues a packet that has arrived at `time`; a full queue drops it.
static void push(struct queue *queue, const unsigned char *bytes, int size, double time, double delay) {
    if (queue->tail - queue->head == QUEUE) return;
    struct packet *packet = &queue->packets[queue->tail++ % QUEUE];
    queue->busy_until = (queue->busy_until > time ? queue->busy_until : time) + size / rate;
    packet->due = queue->busy_until + delay;
    packet->size = size;
    memcpy(packet->bytes, bytes, size);
}

// Returns the first packet if it is due; otherwise lowers `next` to its time.
static struct packet *pop(struct queue *queue, double time, double *next) {
    if (queue->head == queue->tail) return NULL;
    struct packet *packet = &queue->packets[queue->head % QUEUE];
    if (packet->due <= time) return queue->head++, packet;
    if (packet->due < *next) *next = packet->due;
    return NULL;
}

int main(int argc, char **argv) {
    if (argc < 4 || argc - 3 > HOSTS_MAX) return 2;
    int count = argc - 3;
    double delays[HOSTS_MAX];
    rate = atof(argv[2]) * 1e6 / 8;
    for (int i = 0; i < count; i++) {
        delays[i] = atof(argv[3 + i]) / 1e6;
        struct ifreq request = {.ifr_flags = IFF_TUN | IFF_NO_PI};
        snprintf(request.ifr_name, IFNAMSIZ, "%s%d", argv[1], i + 1);
        devices[i] = (struct pollfd){open("/dev/net/tun", O_RDWR | O_NONBLOCK), POLLIN};
        if (ioctl(devices[i].fd, TUNSETIFF, &request)) return perror("tun"), 1;
        uplinks[i].packets = calloc(QUEUE, sizeof(struct packet));
        downlinks[i].packets = calloc(QUEUE, sizeof(struct packet));
    }
    for (;;) {
        double time = now(), next = time + 0.5;
        unsigned char bytes[MTU];
        struct packet *packet;
        for (int i = 0, size; i < count; i++) {
            while (devices[i].revents && (size = read(devices[i].fd, bytes, MTU)) >= 20) push(&uplinks[i], bytes, size, time, delays[i]);
            while ((packet = pop(&uplinks[i], time, &next))) {
                int to = packet->bytes[19] - 1;
                if (packet->bytes[0] >> 4 == 4 && to >= 0 && to < count) push(&downlinks[to], packet->bytes, packet->size, packet->due, delays[to]);
            }
        }
        for (int i = 0; i < count; i++) {
            while ((packet = pop(&downlinks[i], time, &next))) (void)!write(devices[i].fd, packet->bytes, packet->size);
        }
        double wait = next - now();
        ppoll(devices, count, &(struct timespec){0, wait > 0 ? wait * 1e9 : 0}, NULL);
    }
}
