// A library for LD_PRELOAD that sets TCP_NODELAY on every socket of a program; accepted connections inherit it.
// Without it Garage's responses wait for delayed acknowledgements (findings/garage-web-nagle.sh).
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <unistd.h>

int socket(int domain, int type, int protocol) {
    int descriptor = syscall(SYS_socket, domain, type, protocol), on = 1;
    // This fails, and changes nothing, for a socket of another protocol.
    if (descriptor >= 0) setsockopt(descriptor, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
    return descriptor;
}
