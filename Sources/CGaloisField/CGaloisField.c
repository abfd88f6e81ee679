// A sum of products is evaluated by Horner's rule over the bits of the coefficients: double the sum, then add the
// sources whose coefficient has the next lower bit. That takes only additions, comparisons and xor, which the compiler
// maps to the vector instructions that every 64-bit processor has, so there is one kernel and nothing to detect.
#include "CGaloisField.h"

#include <stddef.h>
#include <string.h>

#define BIT_COUNT 8
#define MAX_SOURCE_COUNT 32
/// The polynomial without its highest term.
#define REDUCTION 0x1d

/// The sum of one step occupies half of the 16 vector registers of x86-64.
#define VECTORS_PER_STEP 8
#define EACH_VECTOR _Pragma("clang loop unroll(full)") for (int n = 0; n < VECTORS_PER_STEP; n++)

typedef uint8_t vector __attribute__((vector_size(16), aligned(1), may_alias));
typedef int8_t signed_vector __attribute__((vector_size(16)));
#define STEP_BYTE_COUNT (VECTORS_PER_STEP * sizeof(vector))

/// For each bit, the set of the sources whose coefficient has it.
typedef struct {
    uint32_t sources[BIT_COUNT];
} __attribute__((packed, may_alias)) target_table;

uint8_t ingestd_gf_multiply(uint8_t left, uint8_t right) {
    uint8_t product = 0;
    for (; right != 0; right >>= 1) {
        if (right & 1) product ^= left;
        left = (uint8_t)(left << 1) ^ (left & 0x80 ? REDUCTION : 0);
    }
    return product;
}

/// The multiplicative group has 255 elements, so this is the power 254 = 2 + 4 + ... + 128.
static uint8_t reciprocal(uint8_t value) {
    uint8_t product = 1;
    for (int bit = 1; bit < BIT_COUNT; bit++) {
        value = ingestd_gf_multiply(value, value);
        product = ingestd_gf_multiply(product, value);
    }
    return product;
}

static void set_identity(uint8_t *matrix, int size) {
    memset(matrix, 0, (size_t)size * size);
    for (int row = 0; row < size; row++) matrix[row * size + row] = 1;
}

void ingestd_gf_generate_cauchy_matrix(uint8_t *matrix, int row_count, int column_count) {
    set_identity(matrix, column_count);
    for (int row = column_count; row < row_count; row++) {
        for (int column = 0; column < column_count; column++) {
            matrix[row * column_count + column] = reciprocal((uint8_t)(row ^ column));
        }
    }
}

/// Adds a multiple of one row to a row, in both matrices.
static void add_row(uint8_t *matrix, uint8_t *inverse, int size, int target, int source, uint8_t factor) {
    for (int column = 0; column < size; column++) {
        matrix[target * size + column] ^= ingestd_gf_multiply(matrix[source * size + column], factor);
        inverse[target * size + column] ^= ingestd_gf_multiply(inverse[source * size + column], factor);
    }
}

// Gauss-Jordan elimination.
int ingestd_gf_invert_matrix(uint8_t *matrix, uint8_t *inverse, int size) {
    set_identity(inverse, size);
    for (int column = 0; column < size; column++) {
        int pivot = column;
        while (pivot < size && matrix[pivot * size + column] == 0) pivot++;
        if (pivot == size) return -1;
        if (pivot != column) add_row(matrix, inverse, size, column, pivot, 1);
        // Adding (f + 1) times a row to itself multiplies it by f.
        add_row(matrix, inverse, size, column, column, reciprocal(matrix[column * size + column]) ^ 1);
        for (int row = 0; row < size; row++) {
            if (row != column) add_row(matrix, inverse, size, row, column, matrix[row * size + column]);
        }
    }
    return 0;
}

void ingestd_gf_expand_tables(int source_count, int target_count, const uint8_t *coefficients, uint8_t *tables) {
    for (int target = 0; target < target_count; target++) {
        target_table table = {0};
        for (int source = 0; source < source_count; source++) {
            const uint32_t coefficient = coefficients[target * source_count + source];
            for (int bit = 0; bit < BIT_COUNT; bit++) table.sources[bit] |= (coefficient >> bit & 1) << source;
        }
        ((target_table *)tables)[target] = table;
    }
}

/// Computes `STEP_BYTE_COUNT` bytes of one target from the bytes at `offset` of the sources.
static void encode_step(const target_table *table, const void *const *sources, size_t offset, uint8_t *target) {
    vector sum[VECTORS_PER_STEP] = {0};
    for (int bit = BIT_COUNT - 1;; bit--) {
        for (uint32_t set = table->sources[bit]; set != 0; set &= set - 1) {
            const vector *source = (const vector *)((const uint8_t *)sources[__builtin_ctz(set)] + offset);
            EACH_VECTOR sum[n] ^= source[n];
        }
        if (bit == 0) break;
        EACH_VECTOR sum[n] = (sum[n] + sum[n]) ^ ((vector)((signed_vector)sum[n] < 0) & REDUCTION);
    }
    vector *result = (vector *)target;
    EACH_VECTOR result[n] = sum[n];
}

void ingestd_gf_encode(int byte_count, int source_count, int target_count, const uint8_t *tables,
                       const void *const *sources, void *const *targets) {
    const target_table *table = (const target_table *)tables;
    const size_t rest = (size_t)byte_count % STEP_BYTE_COUNT, end = (size_t)byte_count - rest;
    for (size_t offset = 0; offset < end; offset += STEP_BYTE_COUNT) {
        for (int target = 0; target < target_count; target++) {
            encode_step(&table[target], sources, offset, (uint8_t *)targets[target] + offset);
        }
    }
    if (rest == 0) return;

    // The last, partial step works on padded copies.
    uint8_t padded[MAX_SOURCE_COUNT][STEP_BYTE_COUNT] = {0}, sum[STEP_BYTE_COUNT];
    const void *copies[MAX_SOURCE_COUNT];
    for (int source = 0; source < source_count; source++) {
        copies[source] = memcpy(padded[source], (const uint8_t *)sources[source] + end, rest);
    }
    for (int target = 0; target < target_count; target++) {
        encode_step(&table[target], copies, 0, sum);
        memcpy((uint8_t *)targets[target] + end, sum, rest);
    }
}
