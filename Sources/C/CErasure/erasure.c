#include "triolet_erasure.h"

#include <isa-l/erasure_code.h>

uint8_t triolet_gf_multiply(uint8_t left, uint8_t right) { return gf_mul(left, right); }

bool triolet_gf_invert(uint8_t *matrix, uint8_t *inverse, int size) {
    return gf_invert_matrix(matrix, inverse, size) == 0;
}

void triolet_gf_add(const uint8_t *source, int count, const uint8_t *coefficients, int rows,
                    uint8_t *target, int stride) {
    uint8_t tables[32 * TRIOLET_GF_ROWS_MAX];
    uint8_t *targets[TRIOLET_GF_ROWS_MAX];
    for (int row = 0; row < rows; row++) targets[row] = target + (long)row * stride;
    ec_init_tables(1, rows, (uint8_t *)coefficients, tables);
    ec_encode_data_update(count, 1, rows, 0, tables, (uint8_t *)source, targets);
}
