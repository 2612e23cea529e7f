// Compares the checksums that use instructions of the processor with those that use tables.
#include "triolet_checksum.h"

#include <stdio.h>

int main(void) {
    static uint8_t bytes[5000];
    uint64_t random = 1;
    for (size_t index = 0; index < sizeof bytes; index++) {
        random = random * 6364136223846793005u + 1442695040888963407u;
        bytes[index] = (uint8_t)(random >> 56);
    }
    if (triolet_crc64nvme(0, (const uint8_t *)"123456789", 9) != 0xae8b14860a799888) return 2;
    for (size_t count = 0; count < 4000; count += 1 + count / 40) {
        for (size_t start = 0; start < 9; start++) {
            const uint8_t *from = bytes + start;
            if (triolet_crc64nvme(7, from, count) != triolet_crc64nvme_table(7, from, count)) return 4;
        }
    }
    puts("equal");
    return 0;
}
