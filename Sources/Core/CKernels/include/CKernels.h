// CKernels has the SIMD loops over vectors of floats: distances, means, medians, momentum updates and quantization.
// This header is its whole interface. CKernels.c compiles the kernels once for each instruction set, and the argument
// `instructions` selects the version. It must not exceed `byz_best_instructions()`.
//
// `rows` points to `count` input vectors of `length` elements each, and `result` to the output. The rank of a value is
// its index in ascending order among the rows' values of one coordinate. Kernels allocate no memory, start no threads
// and do not check their arguments. The caller provides all buffers, including the working memory `scratch`.
//
// Results have the same bits on every processor and with every instruction set, so that servers with the same inputs
// compute the same model. Each operation is rounded as documented here, sums have a fixed order, and only exact
// products are fused with sums.

#ifndef C_KERNELS_H
#define C_KERNELS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

// Instruction sets. Each one extends those before it.
enum __attribute__((enum_extensibility(closed))) byz_instructions {
  byz_instructions_portable,  // Supported by every processor of the architecture.
  byz_instructions_avx2,      // With FMA. Only for x86-64, like the next.
  byz_instructions_avx512,    // AVX-512F and VL.
};

// The most capable set that this processor supports. The environment variable BYZSGD_INSTRUCTIONS=portable forces the
// portable one, to measure the difference.
enum byz_instructions byz_best_instructions(void);

// How many coordinates of each vector are in the cache at a time when distances are computed.
enum { byz_distance_block = 128 };

// What is summed over the coordinates of two vectors: the product a * b, or the squared difference (a - b)^2.
enum __attribute__((enum_extensibility(closed))) byz_pair_term { byz_pair_term_product, byz_pair_term_square };

// Sets `sums`, `count` rows of `count` doubles, to the inner products of the vectors, or to their squared Euclidean
// distances. `scratch` has space for `count` blocks of doubles, aligned to 64 bytes. Only the diagonal and the sums
// with the first `wanted` rows are needed: the others may be 0.
//
// All operations are on doubles. In each block, coordinate i is added to the partial sum s[i % 8]. Then
// ((s0 + s4) + (s2 + s6)) + ((s1 + s5) + (s3 + s7)) is added to the result.
void byz_pair_sums(
  enum byz_instructions instructions, enum byz_pair_term term, const float *const *rows, size_t count, size_t wanted,
  size_t length, double *scratch, double *sums);

// Sets `sums`, `jurors` rows of `count` doubles, to the inner products of each momentum / 2 - (factor / 2) * previous
// with the `rows`, for a factor from 0 to 1. These differences are floats, and the rest is as in byz_pair_sums.
// `scratch` has space for `jurors` + `count` blocks.
void byz_helps(
  enum byz_instructions instructions, const float *const *momentums, const float *const *previous, float factor,
  size_t jurors, const float *const *rows, size_t count, size_t length, double *scratch, double *sums);

// The mean of `count` >= 1 vectors in each coordinate, and their standard deviation with the divisor count - 1, or 0
// for one vector. `deviations` may be NULL. All operations are floats, and sums are in the order of the rows. The mean
// is the sum times 1 / count.
void byz_moments(
  enum byz_instructions instructions, const float *const *rows, size_t count, size_t length, float *means,
  float *deviations);

// The mean of `count` >= 1 vectors: summed in the order of the rows and divided as doubles, then rounded once.
void byz_mean(
  enum byz_instructions instructions, const float *const *rows, size_t count, size_t length, float *result);

// weights[0] * rows[0] + weights[1] * rows[1] + ..., for `count` >= 1. Products and sums are doubles, rounded once at
// the end. `result` may be one of the rows.
void byz_combine(
  enum byz_instructions instructions, const float *const *rows, const double *weights, size_t count, size_t length,
  float *result);

// Sets `squares` to the squared Euclidean distances of `count` >= 1 vectors from their combination with these weights,
// or from zero if `weights` is NULL. The combination is not stored, and each row is read from memory once.
//
// Differences, squares and sums are doubles. In each block of byz_distance_block coordinates, coordinate i is added to
// the partial sum s[i % 16]. Then s[i] += s[i + 8] for i < 8, and s[i] += s[i + 4] for i < 4.
// Finally, (s0 + s2) + (s1 + s3) is added to the distance.
void byz_squared_distances_to_combination(
  enum byz_instructions instructions, const float *const *rows, const double *weights, size_t count, size_t length,
  double *squares);

// factor * element for each element: a double, rounded once.
void byz_scale(
  enum byz_instructions instructions, double factor, const float *elements, size_t length, float *result);

// Whether no element is a NaN or an infinity.
bool byz_is_finite(enum byz_instructions instructions, const float *elements, size_t length);

// Quantized elements are in blocks of 128. A block has a scale in bfloat16, and then an integer of 8, 4 or 2 `bits` for
// each element. Byte i has integer i in its lowest bits, above these integer i + 16 * bits, and so on.
//
// | bits | the integer k stands for the scale times |
// | ---- | ---------------------------------------- |
// | 8    | k^4 / 2^21, with the sign of k           |
// | 4    | k, which has a sign                      |
// | 2    | 3, 10, -3 or -10, for k from 0 to 3      |
enum { byz_quantized_block = 128 };
// The bfloat16 encodings of 2^-100 and 2^100. Between these scales, no decoded element is subnormal or infinite.
enum { byz_min_scale = (127 - 100) << 7, byz_max_scale = (127 + 100) << 7 };

// The best four levels for a normal distribution are 0.453 and 1.510 standard deviations on each side, divided at 0.982
// (Max, "Quantizing for Minimum Distortion", 1960). Their ratio is 3 to 10.
enum { byz_inner_level = 3, byz_outer_level = 10 };
// 127^4 / 2^21, rounded up. So a block that is rounded again keeps its scale.
static const float byz_max_power = 124.05f;

static inline size_t byz_block_bytes(int bits) { return 2 + byz_quantized_block * (size_t)bits / 8; }

// The scale of a block at any address; NaN if it is invalid.
static inline float byz_block_scale(const void *block) {
  uint16_t code;
  __builtin_memcpy(&code, block, sizeof code);
  union { uint32_t bits; float value; } scale = {.bits = (uint32_t)code << 16};
  return code >= byz_min_scale && code <= byz_max_scale ? scale.value : __builtin_nanf("");
}

// Writes the blocks of `length` elements, and pads the last one with zeros. Scales are rounded up. A block without a
// valid scale is all zero bytes.
//
// With 8 or 4 bits, the scale is the largest magnitude divided by 124.05 or 7. Integers are the nearest, ties to even,
// but with 8 bits only a zero becomes 0. With 2 bits, the scale keeps the product of the block with its original, so
// that rounding does not shorten steps. The smallest scale then stands for a block of zeros.
//
// With 4 or 2 bits, element i is first divided by 128, or by -128 if bit i modulo 64 of SplitMix64(2 step + i / 64) is
// set. Then comes a Hadamard transform: for the distances 1, 2, ..., 64, each pair (a, b) becomes (a + b, a - b).
void byz_quantize(
  enum byz_instructions instructions, int bits, uint64_t step, const float *elements, size_t length, void *blocks);

// Decodes `length` elements from `start` on. With 8 bits, k^4 is rounded to a float, and then its product with the
// scale. With fewer, nothing is rounded: each element is an integer of at most 11 bits times a scale with 8 significant
// bits.
void byz_dequantize(
  enum byz_instructions instructions, int bits, uint64_t step, const void *blocks, size_t start, size_t length,
  float *result);

// The maximum number of rows that are sorted in registers. More rows need a `byz_network`.
enum { byz_register_rows = 16 };

// The coordinate-wise median of 1 <= `count` <= byz_register_rows vectors of finite elements. For an even count, it is
// the mean of the two middle values, rounded once. -0 is less than +0.
void byz_median_in_registers(
  enum byz_instructions instructions, const float *const *rows, size_t count, size_t length, float *result);

// Moves the smaller of two values to `low` and the larger one to `high`. The flags say which of them are read later.
struct byz_comparator {
  int low, high;
  bool is_low_read, is_high_read;
};

// A selection network: `count` comparators that move the values of the needed ranks to their sorted positions. It
// assumes that each group of four values is already sorted. The first `whole` comparators always store both outputs.
struct byz_network {
  const struct byz_comparator *comparators;
  size_t whole, count;
};

// The maximum number of bytes of each vector that pass through a network at a time.
enum { byz_network_block = 128 };

// Like byz_median_in_registers, for any number of vectors, by a `network` for the middle ranks. `scratch` has space for
// `count` blocks of byz_network_block bytes, rounded up to a multiple of four, and aligned to 64 bytes.
void byz_median_by_network(
  enum byz_instructions instructions, struct byz_network network, const float *const *rows, size_t count,
  size_t length, void *scratch, float *result);

// A robust mean of the n sorted values of one coordinate, of which f may be outliers.
enum __attribute__((enum_extensibility(closed))) byz_fold {
  byz_fold_middle,         // The mean without the f smallest and the f largest.
  byz_fold_around_median,  // The mean of the n - f closest to the median.
  byz_fold_around_middle,  // The mean of the n - f closest to byz_fold_middle before rounding.
};

// The `fold` of each coordinate of vectors with finite elements, for f = `dropped` and `count` >= 2f + 1;
// byz_fold_around_median only needs `count` > f.
//
// Sums are doubles, in ascending order from +0, and rounded once at the end. Of two values at the same distance, the
// smaller one is closer. For more than byz_register_rows vectors, `network` sorts the middle ranks, or all ranks for
// the two folds around a center. `scratch` is as in byz_median_by_network.
void byz_fold_sorted(
  enum byz_instructions instructions, enum byz_fold fold, size_t dropped, struct byz_network network,
  const float *const *rows, size_t count, size_t length, void *scratch, float *result);

// Clamps each of `elements` to the range of the rows' values without the `dropped` smallest and the `dropped` largest,
// for `count` >= 2 * `dropped` + 1. No value may be a NaN. `network` is as for byz_fold_middle, and `scratch` as in
// byz_median_by_network.
void byz_clamp(
  enum byz_instructions instructions, struct byz_network network, const float *const *rows, size_t count,
  size_t dropped, size_t length, void *scratch, const float *elements, float *result);

// A step of a running mean of squared distances: squares = (1 - share) * previous + share * (row - center)^2, for a
// share from 0.01 to 1. `previous` and `next` have a bfloat16 for each element, and `previous` may be NULL for zeros.
// `next` gets the squares, rounded towards zero; it may replace `previous`, or be NULL.
struct byz_distance_update {
  const float *row, *center;
  const void *previous;
  float share;
  float *squares;
  void *next;
};

// Returns the sum of the squares. One that overflows is stored as the largest finite number, but makes the sum
// infinite. A distance below 2^-56, and a previous square below 2^-120, count as zero.
//
// Operations are floats. Coordinate i is added to sum i modulo 16, and these sums are added in order, as doubles.
double byz_update_distances(enum byz_instructions instructions, struct byz_distance_update update, size_t length);

// Limits the magnitude of each element of `excess` to the root of the (`dropped` + 1)-th largest of the `count` rows of
// `squares`. `network` is as for byz_fold_middle, and `scratch` as in byz_median_by_network.
void byz_limit_excess(
  enum byz_instructions instructions, struct byz_network network, const float *const *squares, size_t count,
  size_t dropped, size_t length, void *scratch, float *excess);

// A worker's deviation is a decaying sum of the differences between its vectors and the aggregates. The new deviation
// is weight * (row - aggregate) + decay * deviation. Operations are on floats, and one that overflows gives the largest
// finite float. Subnormal results become zero.
struct byz_deviation_update {
  const float *row, *deviation, *aggregate;
  float weight, decay;
};

void byz_update_deviation(
  enum byz_instructions instructions, struct byz_deviation_update update, size_t length, float *result);

// The new momentum is kept * momentum + added * (scale * (gradient + decay * parameters)), with each operation rounded.
// Terms whose vector is NULL are left out.
struct byz_momentum_update {
  const float *gradient, *parameters, *momentum;
  float decay, scale, kept, added;
};

void byz_update_momentum(
  enum byz_instructions instructions, struct byz_momentum_update update, size_t length, float *result);

// first + factor * second - subtracted. The last two vectors are left out if NULL. The product and the first sum are
// floats, each rounded; the difference is a double.
struct byz_sum {
  const float *first, *second, *subtracted;
  float factor;
};

// The squared Euclidean norm of a sum, which is not stored.
//
// Squares and sums are doubles. Coordinate i is added to sum i modulo 16 of sixteen sums. Then sum i + 8 is added to
// sum i for i < 8, sum i + 4 to sum i for i < 4, and these four in order. The coordinates after the last complete group
// of sixteen are then added one by one.
double byz_squared_norm(enum byz_instructions instructions, struct byz_sum sum, size_t length);

// Prefetches `length` bytes into the nearest cache.
static inline void byz_prefetch(const void *bytes, size_t length) {
  for (size_t offset = 0; offset < length; offset += 64) __builtin_prefetch((const char *)bytes + offset);
}

// Transposes a matrix of `rows` contiguous rows.
void byz_transpose(const float *elements, size_t rows, size_t columns, float *result);

// A random projection to 8 dimensions. result[k] is the sum of the elements k, k + 8, k + 16 and so on, in this order,
// as doubles with random signs. Element i is negated if bit i % 64 of SplitMix64(seed + i / 64) is set.
void byz_project(
  enum byz_instructions instructions, const float *elements, size_t length, uint64_t seed, double *result);

#endif
