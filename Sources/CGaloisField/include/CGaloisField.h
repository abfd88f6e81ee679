// Portable arithmetic over GF(256) with the polynomial 0x11d. Matrices are stored row by row. The functions have the
// signatures of their counterparts in ISA-L, so that either can be called through the same pointers.
#pragma once
#include <stdint.h>

#pragma clang assume_nonnull begin

uint8_t ingestd_gf_multiply(uint8_t left, uint8_t right);

/// Fills `matrix` with the identity, followed by rows in which the element (row, column) is 1 / (row xor column).
void ingestd_gf_generate_cauchy_matrix(uint8_t *matrix, int row_count, int column_count);

/// Overwrites `matrix`. Returns 0, or -1 if the matrix is singular.
int ingestd_gf_invert_matrix(uint8_t *matrix, uint8_t *inverse, int size);

/// Prepares one row of coefficients for each target. `source_count` is at most 32, and `tables` gets 32 bytes a target.
void ingestd_gf_expand_tables(int source_count, int target_count, const uint8_t *coefficients, uint8_t *tables);

/// Sets each target to the sum of the sources, each multiplied by its coefficient. The buffers need no alignment.
void ingestd_gf_encode(int byte_count, int source_count, int target_count, const uint8_t *tables,
                       const void *_Nullable const *_Nonnull sources, void *_Nullable const *_Nonnull targets);

#pragma clang assume_nonnull end
