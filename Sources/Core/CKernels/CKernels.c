#include "CKernels.h"
#include "SortingNetwork.h"

#include <float.h>
#include <limits.h>
#include <math.h>
#include <stdlib.h>
#include <string.h>

// A fused multiply-add rounds once instead of twice, and is not available on every processor.
#pragma clang fp contract(off)

#define INLINE static inline __attribute__((always_inline))
#define UNROLL _Pragma("clang loop unroll(full)")

typedef float floats4 __attribute__((ext_vector_type(4), aligned(4)));
typedef double doubles4 __attribute__((ext_vector_type(4)));
typedef double doubles8 __attribute__((ext_vector_type(8)));
typedef double doubles16 __attribute__((ext_vector_type(16)));
// Vectors in borrowed memory may only be aligned for floats.
typedef float unaligned_floats8 __attribute__((ext_vector_type(8), aligned(4)));
typedef float unaligned_floats16 __attribute__((ext_vector_type(16), aligned(4)));

typedef float floats8 __attribute__((ext_vector_type(8)));
typedef int ints8 __attribute__((ext_vector_type(8)));
typedef float floats16 __attribute__((ext_vector_type(16)));
typedef uint32_t words16 __attribute__((ext_vector_type(16)));
typedef uint16_t shorts16 __attribute__((ext_vector_type(16)));

// SplitMix64 (Steele, Lea and Flood, OOPSLA 2014).
INLINE uint64_t byz_mixed(uint64_t number) {
  number += 0x9E3779B97F4A7C15;
  number = (number ^ (number >> 30)) * 0xBF58476D1CE4E5B9;
  number = (number ^ (number >> 27)) * 0x94D049BB133111EB;
  return number ^ (number >> 31);
}

// The number of groups of eight coordinates in a block of the distance kernels.
#define STEPS (byz_distance_block / 8)

// The same source is compiled for each instruction set.
#define NAME(name) name##_portable
#define LANES 4
#include "Kernels.h"
#undef NAME
#undef LANES

#if defined(__x86_64__)
#define LANES 8
#pragma clang attribute push(__attribute__((target("avx2,fma"))), apply_to = function)
#define NAME(name) name##_avx2
#include "Kernels.h"
#undef NAME
#pragma clang attribute pop
#define NAME(name) name##_avx512
#undef LANES
#define LANES 16
// Kernels are up to twice as fast with 512-bit registers, even on processors that reduce their clock rate for them.
#pragma clang attribute push(__attribute__((target("avx2,fma,avx512f,avx512vl"))), apply_to = function)
#include "Kernels.h"
#pragma clang attribute pop
#undef NAME
#undef LANES

enum byz_instructions byz_best_instructions(void) {
  // Computed once. Zero means not yet; concurrent callers get the same result.
  static _Atomic int answer;
  if (answer == 0) {
    const char *wanted = getenv("BYZSGD_INSTRUCTIONS");
    int is_portable = wanted != NULL && strcmp(wanted, "portable") == 0;
    int has_avx2 = __builtin_cpu_supports("avx2") && __builtin_cpu_supports("fma");
    int has_avx512 = has_avx2 && __builtin_cpu_supports("avx512f") && __builtin_cpu_supports("avx512vl");
    answer = 1 + (is_portable  ? byz_instructions_portable
                  : has_avx512 ? byz_instructions_avx512
                  : has_avx2   ? byz_instructions_avx2
                               : byz_instructions_portable);
  }
  return (enum byz_instructions)(answer - 1);
}

#define CALL(name, ...) \
  (instructions == byz_instructions_avx512 ? name##_avx512(__VA_ARGS__) \
   : instructions == byz_instructions_avx2 ? name##_avx2(__VA_ARGS__) \
                                           : name##_portable(__VA_ARGS__))
#else
enum byz_instructions byz_best_instructions(void) { return byz_instructions_portable; }

#define CALL(name, ...) ((void)instructions, name##_portable(__VA_ARGS__))
#endif

void byz_pair_sums(
  enum byz_instructions instructions, enum byz_pair_term term, const float *const *rows, size_t count, size_t wanted,
  size_t length, double *scratch, double *sums
) {
  CALL(pair_sums, term, rows, count, wanted, length, (doubles8 *)scratch, sums);
}

void byz_helps(
  enum byz_instructions instructions, const float *const *momentums, const float *const *previous, float factor,
  size_t jurors, const float *const *rows, size_t count, size_t length, double *scratch, double *sums
) {
  CALL(helps, momentums, previous, factor, jurors, rows, count, length, (doubles8 *)scratch, sums);
}

void byz_moments(
  enum byz_instructions instructions, const float *const *rows, size_t count, size_t length, float *means,
  float *deviations
) {
  CALL(moments, rows, count, length, means, deviations);
}

void byz_mean(
  enum byz_instructions instructions, const float *const *rows, size_t count, size_t length, float *result
) {
  CALL(mean, rows, count, length, result);
}

void byz_combine(
  enum byz_instructions instructions, const float *const *rows, const double *weights, size_t count, size_t length,
  float *result
) {
  CALL(combine, rows, weights, count, length, result);
}

void byz_squared_distances_to_combination(
  enum byz_instructions instructions, const float *const *rows, const double *weights, size_t count, size_t length,
  double *squares
) {
  CALL(squared_distances_to_combination, rows, weights, count, length, squares);
}

void byz_scale(
  enum byz_instructions instructions, double factor, const float *elements, size_t length, float *result
) {
  CALL(scale, factor, elements, length, result);
}

bool byz_is_finite(enum byz_instructions instructions, const float *elements, size_t length) {
  return CALL(is_finite, elements, length);
}

void byz_quantize(
  enum byz_instructions instructions, int bits, uint64_t step, const float *elements, size_t length, void *blocks
) {
  CALL(quantize, bits, step, elements, length, blocks);
}

void byz_dequantize(
  enum byz_instructions instructions, int bits, uint64_t step, const void *blocks, size_t start, size_t length,
  float *result
) {
  CALL(dequantize, bits, step, blocks, start, length, result);
}

void byz_median_in_registers(
  enum byz_instructions instructions, const float *const *rows, size_t count, size_t length, float *result
) {
  CALL(median_in_registers, rows, count, length, result);
}

void byz_median_by_network(
  enum byz_instructions instructions, struct byz_network network, const float *const *rows, size_t count,
  size_t length, void *scratch, float *result
) {
  CALL(median_by_network, network, rows, count, length, scratch, result);
}

void byz_fold_sorted(
  enum byz_instructions instructions, enum byz_fold fold, size_t dropped, struct byz_network network,
  const float *const *rows, size_t count, size_t length, void *scratch, float *result
) {
  CALL(fold_sorted, fold, dropped, network, rows, count, length, scratch, result);
}

void byz_clamp(
  enum byz_instructions instructions, struct byz_network network, const float *const *rows, size_t count,
  size_t dropped, size_t length, void *scratch, const float *elements, float *result
) {
  CALL(clamp, network, rows, count, dropped, length, scratch, elements, result);
}

double byz_update_distances(enum byz_instructions instructions, struct byz_distance_update update, size_t length) {
  return CALL(update_distances, update, length);
}

void byz_limit_excess(
  enum byz_instructions instructions, struct byz_network network, const float *const *squares, size_t count,
  size_t dropped, size_t length, void *scratch, float *excess
) {
  CALL(limit_excess, network, squares, count, dropped, length, scratch, excess);
}

void byz_update_deviation(
  enum byz_instructions instructions, struct byz_deviation_update update, size_t length, float *result
) {
  CALL(update_deviation, update, length, result);
}

void byz_update_momentum(
  enum byz_instructions instructions, struct byz_momentum_update update, size_t length, float *result
) {
  CALL(update_momentum, update, length, result);
}

void byz_transpose(const float *elements, size_t rows, size_t columns, float *result) {
  size_t wholeRows = rows / 4 * 4, wholeColumns = columns / 4 * 4;
  for (size_t column = 0; column < wholeColumns; column += 4) {
    for (size_t row = 0; row < wholeRows; row += 4) {
      const float *from = elements + row * columns + column;
      float *to = result + column * rows + row;
      floats4 a = *(const floats4 *)from, b = *(const floats4 *)(from + columns);
      floats4 c = *(const floats4 *)(from + 2 * columns), d = *(const floats4 *)(from + 3 * columns);
      floats4 left = __builtin_shufflevector(a, b, 0, 4, 1, 5), right = __builtin_shufflevector(a, b, 2, 6, 3, 7);
      floats4 below = __builtin_shufflevector(c, d, 0, 4, 1, 5), last = __builtin_shufflevector(c, d, 2, 6, 3, 7);
      *(floats4 *)to = __builtin_shufflevector(left, below, 0, 1, 4, 5);
      *(floats4 *)(to + rows) = __builtin_shufflevector(left, below, 2, 3, 6, 7);
      *(floats4 *)(to + 2 * rows) = __builtin_shufflevector(right, last, 0, 1, 4, 5);
      *(floats4 *)(to + 3 * rows) = __builtin_shufflevector(right, last, 2, 3, 6, 7);
    }
  }
  for (size_t row = 0; row < rows; row++) {
    for (size_t column = row < wholeRows ? wholeColumns : 0; column < columns; column++) {
      result[column * rows + row] = elements[row * columns + column];
    }
  }
}

void byz_project(
  enum byz_instructions instructions, const float *elements, size_t length, uint64_t seed, double *result
) {
  CALL(project, elements, length, seed, result);
}

double byz_squared_norm(enum byz_instructions instructions, struct byz_sum sum, size_t length) {
  return CALL(squared_norm, sum, length);
}
