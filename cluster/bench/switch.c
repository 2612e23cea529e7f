// A switch with delay and a rate limit, for a kernel without netem.
//
//     switch PREFIX MEGABITS MICROSECONDS...
//
// Creates the TUN devices PREFIX1 to PREFIXn. An IPv4 packet goes to the device that the last byte of its
// destination names. Each host sends and receives at most MEGABITS a second, and has a cable with its own
// delay to the switch: a round trip takes twice the sum of two delays.
//
// Like a network card, it offloads checksums and segmentation (TSO): a packet has up to 64 KiB. With short packets
// the switch itself would take a quarter of two cores from the stores that it measures.
#define _GNU_SOURCE
#include <fcntl.h>
#include <linux/if.h>
#include <linux/if_tun.h>
#include <linux/virtio_net.h>
#include <malloc.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/ioctl.h>
#include <time.h>
#include <unistd.h>

enum { HOSTS_MAX = 8, QUEUE = 4096, HEADER = sizeof(struct virtio_net_hdr), PACKET_MAX = HEADER + 65536 };
struct packet { double due; int size; unsigned char bytes[]; };
static struct queue { struct packet *packets[QUEUE]; unsigned head, tail; double busy_until; } uplinks[HOSTS_MAX], downlinks[HOSTS_MAX];
static double rate;
static struct pollfd devices[HOSTS_MAX];

static double now(void) {
    struct timespec time;
    clock_gettime(CLOCK_MONOTONIC, &time);
    return time.tv_sec + time.tv_nsec / 1e9;
}

static double sending_time(const struct packet *packet) { return (packet->size - HEADER) / rate; }

// Queues a packet whose first byte has arrived at `time`; a full queue drops it.
static void push(struct queue *queue, struct packet *packet, double time, double delay) {
    if (queue->tail - queue->head == QUEUE) return free(packet);
    queue->packets[queue->tail++ % QUEUE] = packet;
    queue->busy_until = (queue->busy_until > time ? queue->busy_until : time) + sending_time(packet);
    packet->due = queue->busy_until + delay;
}

// Returns the next packet that a host has sent, if there is one.
static struct packet *receive(int device) {
    struct packet *packet = malloc(sizeof *packet + PACKET_MAX);
    packet->size = read(device, packet->bytes, PACKET_MAX);
    if (packet->size < HEADER + 20) return free(packet), NULL;
    return packet;
}

// Returns the first packet if it is due; otherwise lowers `next` to its time.
static struct packet *pop(struct queue *queue, double time, double *next) {
    if (queue->head == queue->tail) return NULL;
    struct packet *packet = queue->packets[queue->head % QUEUE];
    if (packet->due <= time) return queue->head++, packet;
    if (packet->due < *next) *next = packet->due;
    return NULL;
}

int main(int argc, char **argv) {
    if (argc < 4 || argc - 3 > HOSTS_MAX) return 2;
    int count = argc - 3;
    double delays[HOSTS_MAX];
    // Memory that went back to the kernel would cost page faults.
    mallopt(M_TRIM_THRESHOLD, -1);
    rate = atof(argv[2]) * 1e6 / 8;
    for (int i = 0; i < count; i++) {
        delays[i] = atof(argv[3 + i]) / 1e6;
        struct ifreq request = {.ifr_flags = IFF_TUN | IFF_NO_PI | IFF_VNET_HDR};
        snprintf(request.ifr_name, IFNAMSIZ, "%s%d", argv[1], i + 1);
        devices[i] = (struct pollfd){open("/dev/net/tun", O_RDWR | O_NONBLOCK), POLLIN};
        if (ioctl(devices[i].fd, TUNSETIFF, &request)) return perror("tun"), 1;
        if (ioctl(devices[i].fd, TUNSETOFFLOAD, TUN_F_CSUM | TUN_F_TSO4)) return perror("offload"), 1;
    }
    for (;;) {
        double time = now(), next = time + 0.5;
        struct packet *packet;
        for (int i = 0; i < count; i++) {
            while (devices[i].revents && (packet = receive(devices[i].fd))) push(&uplinks[i], packet, time, delays[i]);
            while ((packet = pop(&uplinks[i], time, &next))) {
                const unsigned char *ip = packet->bytes + HEADER;
                int to = ip[19] - 1;
                // The first segments of a packet leave the switch while its last ones arrive.
                if (ip[0] >> 4 == 4 && to >= 0 && to < count) push(&downlinks[to], packet, packet->due - sending_time(packet), delays[to]);
                else free(packet);
            }
        }
        for (int i = 0; i < count; i++) {
            while ((packet = pop(&downlinks[i], time, &next))) {
                (void)!write(devices[i].fd, packet->bytes, packet->size);
                free(packet);
            }
        }
        double wait = next - now();
        ppoll(devices, count, &(struct timespec){0, wait > 0 ? wait * 1e9 : 0}, NULL);
    }
}
