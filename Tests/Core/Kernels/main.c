// Compares every kernel with a simple version on random inputs, bit by bit, for each instruction set of this processor.
//
// Prints the number of compared results, and their digest, which must be the same on every processor. scripts/sanitize
// builds it for several. The exit status is 1 if a result differs.

#include "CKernels.h"

#include <float.h>
#include <math.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#pragma STDC FP_CONTRACT OFF

#include "Drawing.h"
#include "Naive.h"

enum { max_rows = 33 };

static enum byz_instructions best_set;

static uint64_t digest = 0xCBF29CE484222325;
static size_t compared, different;

// The input vectors.
static const float *rows[max_rows];
static size_t count, length;
static enum kind kind;

// Exactly the size of the result.
static void *result;
static size_t result_size;

static void make_result(size_t size) {
  free(result);
  result_size = size;
  result = malloc(size);
  memset(result, 0xA5, size);
}

static void check(const char *kernel, enum byz_instructions set, const void *expected) {
  compared++;
  if (memcmp(result, expected, result_size) != 0 && different++ < 20) {
    printf("%s differs: set %d, kind %d, %zu vectors of %zu elements\n", kernel, (int)set, (int)kind, count, length);
  }
  if (set != byz_instructions_portable) return;
  // Fowler, Noll and Vo's hash, FNV-1a.
  for (size_t index = 0; index < result_size; index++) {
    digest = (digest ^ ((const unsigned char *)result)[index]) * 0x100000001B3;
  }
}

// Runs `call` for every instruction `set`, and checks `result`.
#define CHECK(kernel, size, expected, call) \
  for (enum byz_instructions set = byz_instructions_portable; set <= best_set; set++) { \
    make_result(size); \
    call; \
    check(kernel, set, expected); \
  }

static void check_distances(void) {
  double *scratch = aligned_alloc(64, count * byz_distance_block * sizeof(double));
  double expected[max_rows * max_rows], weights[max_rows];
  for (enum byz_pair_term term = byz_pair_term_product; term <= byz_pair_term_square; term++) {
    for (size_t pair = 0; pair < count * count; pair++) {
      expected[pair] = naive_pair_sum(term, rows[pair / count], rows[pair % count], length);
    }
    CHECK("pair_sums", count * count * sizeof(double), expected,
          byz_pair_sums(set, term, rows, count, count, length, scratch, result));
  }
  free(scratch);

  for (size_t row = 0; row < count; row++) weights[row] = (double)draw(kind_plain) / 3;
  for (int is_weighted = 0; is_weighted < 2; is_weighted++) {
    const double *given = is_weighted ? weights : NULL;
    for (size_t row = 0; row < count; row++) {
      expected[row] = naive_squared_distance_to_combination(rows, given, count, length, row);
    }
    CHECK("squared_distances_to_combination", count * sizeof(double), expected,
          byz_squared_distances_to_combination(set, rows, given, count, length, result));
  }
}

static void check_combinations(float *expected) {
  size_t size = length * sizeof(float);
  double weights[max_rows];
  for (size_t row = 0; row < count; row++) weights[row] = (double)draw(kind_plain) / 3;
  for (size_t index = 0; index < length; index++) {
    expected[index] = (float)naive_combined(rows, weights, count, index);
  }
  CHECK("combine", size, expected, byz_combine(set, rows, weights, count, length, result));
  for (size_t index = 0; index < length; index++) {
    double sum = rows[0][index];
    for (size_t row = 1; row < count; row++) sum += rows[row][index];
    expected[index] = (float)(sum / (double)count);
  }
  CHECK("mean", size, expected, byz_mean(set, rows, count, length, result));
}

static void check_moments(float *expected) {
  size_t size = length * sizeof(float);
  float *means = malloc(size);
  for (size_t index = 0; index < length; index++) {
    float sum = rows[0][index];
    for (size_t row = 1; row < count; row++) sum += rows[row][index];
    expected[index] = sum * (1 / (float)count);
  }
  CHECK("moments, means", size, expected, byz_moments(set, rows, count, length, result, NULL));
  for (size_t index = 0; index < length; index++) {
    float squares = 0;
    for (size_t row = 0; row < count; row++) {
      float difference = rows[row][index] - expected[index];
      squares += difference * difference;
    }
    expected[index] = sqrtf(squares / (float)(count > 1 ? count - 1 : 1));
  }
  CHECK("moments, deviations", size, expected, byz_moments(set, rows, count, length, means, result));
  free(means);
}

// A network that sorts `count` values by comparing neighbours in `count` rounds. The ranks from `first` to `last` are
// read at the end.
static struct byz_network make_network(size_t first, size_t last) {
  static struct byz_comparator comparators[max_rows * max_rows / 2 + 1];
  struct byz_network network = {comparators, 0, 0};
  for (size_t round = 0; round < count; round++) {
    for (size_t low = round % 2; low + 1 < count; low += 2) {
      comparators[network.count++] = (struct byz_comparator){(int)low, (int)low + 1, true, true};
    }
  }
  bool is_read[max_rows] = {false};
  for (size_t rank = first; rank <= last; rank++) is_read[rank] = true;
  network.whole = network.count;
  for (size_t index = network.count; index-- > 0;) {
    struct byz_comparator *comparator = &comparators[index];
    comparator->is_low_read = is_read[comparator->low];
    comparator->is_high_read = is_read[comparator->high];
    if (!comparator->is_low_read || !comparator->is_high_read) network.whole = index;
    // Compared values are read, unless neither result is.
    if (comparator->is_low_read || comparator->is_high_read) {
      is_read[comparator->low] = is_read[comparator->high] = true;
    }
  }
  return network;
}

static void check_sorted(float *expected) {
  size_t size = length * sizeof(float);
  void *scratch = aligned_alloc(64, (count + 3) / 4 * 4 * byz_network_block);
  double sorted[max_rows];
  for (size_t index = 0; index < length; index++) {
    naive_sort(rows, count, index, sorted);
    expected[index] = naive_median(sorted, count);
  }
  if (count <= byz_register_rows) {
    CHECK("median_in_registers", size, expected, byz_median_in_registers(set, rows, count, length, result));
  }
  struct byz_network network = make_network((count - 1) / 2, count / 2);
  CHECK("median_by_network", size, expected,
        byz_median_by_network(set, network, rows, count, length, scratch, result));

  for (enum byz_fold fold = byz_fold_middle; fold <= byz_fold_around_middle; fold++) {
    size_t dropped = below((count + 1) / 2);
    for (size_t index = 0; index < length; index++) {
      naive_sort(rows, count, index, sorted);
      expected[index] = naive_fold(fold, dropped, sorted, count);
    }
    network = fold == byz_fold_middle ? make_network(dropped, count - 1 - dropped) : make_network(0, count - 1);
    CHECK("fold_sorted", size, expected,
          byz_fold_sorted(set, fold, dropped, network, rows, count, length, scratch, result));
  }
  free(scratch);
}

// Kernels for at most three vectors.
static void check_elementwise(float *expected) {
  size_t size = length * sizeof(float);
  double factor = (double)draw(kind_plain) * 3;
  for (size_t index = 0; index < length; index++) expected[index] = (float)(factor * (double)rows[0][index]);
  CHECK("scale", size, expected, byz_scale(set, factor, rows[0], length, result));

  for (int terms = 0; terms < 4; terms++) {
    const float *second = terms & 1 ? rows[1] : NULL, *third = terms & 2 ? rows[2] : NULL;
    struct byz_momentum_update update = {rows[0], second, third, 1e-4f, 0.7f, 0.9f, 0.1f};
    for (size_t index = 0; index < length; index++) expected[index] = naive_momentum(update, index);
    CHECK("update_momentum", size, expected, byz_update_momentum(set, update, length, result));

    struct byz_sum sum = {rows[0], second, third, draw(kind_plain)};
    double norm = naive_squared_norm(sum, length);
    CHECK("squared_norm", sizeof norm, &norm, *(double *)result = byz_squared_norm(set, sum, length));

    double projection[8];
    naive_projection(rows[0], length, length, projection);
    CHECK("project", sizeof projection, projection, byz_project(set, rows[0], length, length, (double *)result));
  }
}

static void check_quantization(int bits, float *expected) {
  size_t block_size = byz_block_bytes(bits), size = (length + 127) / 128 * block_size;
  // At an odd address.
  unsigned char *memory = calloc(size + 1, 1), *blocks = memory + 1;
  for (size_t start = 0; start < length; start += 128) {
    naive_quantize(bits, length, rows[0] + start, length - start, blocks + start / 128 * block_size);
  }
  CHECK("quantize", size, blocks, byz_quantize(set, bits, length, rows[0], length, result));
  // Only an attacker sends the lowest integer.
  if (size > 0) blocks[2] = 0x80;
  for (size_t index = 0; index < length; index++) {
    expected[index] = naive_dequantize(bits, length, blocks + index / 128 * block_size, (int)(index % 128));
  }
  for (size_t start = 0; start <= length; start += 67) {
    CHECK("dequantize", (length - start) * sizeof(float), expected + start,
          byz_dequantize(set, bits, length, blocks, start, length - start, result));
  }
  free(memory);
}

// NaNs and infinities at each index.
static void check_finite(float *elements) {
  const uint32_t bad[] = {0x7F800000, 0xFF800000, 0x7FC00000, 0x7F800001, 0xFFFFFFFF};
  memcpy(elements, rows[0], length * sizeof(float));
  bool expected = true;
  CHECK("is_finite", sizeof expected, &expected, *(bool *)result = byz_is_finite(set, elements, length));
  expected = false;
  for (size_t index = 0; index < length; index++) {
    memcpy(elements + index, &bad[index % 5], sizeof(float));
    CHECK("is_finite", sizeof expected, &expected, *(bool *)result = byz_is_finite(set, elements, length));
    for (int bits = 2; bits <= 8; bits *= 2) {
      CHECK("is_finite after quantize", sizeof expected, &expected, {
        char *blocks = malloc((length + 127) / 128 * byz_block_bytes(bits));
        byz_quantize(set, bits, 0, elements, length, blocks);
        *(bool *)result = isfinite(byz_block_scale(blocks + index / 128 * byz_block_bytes(bits)));
        free(blocks);
      });
    }
    elements[index] = rows[0][index];
  }
}

static void check_case(void) {
  float *memory[max_rows], *expected = malloc(length * sizeof(float));
  // Vectors are aligned only for floats, and the memory ends with them.
  for (size_t row = 0; row < max_rows; row++) {
    memory[row] = malloc((length + 1) * sizeof(float));
    for (size_t index = 0; index <= length; index++) memory[row][index] = draw(kind);
    rows[row] = memory[row] + 1;
  }
  check_distances();
  check_combinations(expected);
  check_moments(expected);
  check_sorted(expected);
  if (count == 3) {
    check_elementwise(expected);
    check_quantization(8, expected);
    check_quantization(4, expected);
    check_quantization(2, expected);
    check_finite(expected);
  }
  for (size_t row = 0; row < max_rows; row++) free(memory[row]);
  free(expected);
}

// Shapes around the groups of four rows and columns.
static void check_transposed(void) {
  for (size_t height = 0; height < 10; height++) {
    for (size_t width = 0; width < 10; width++) {
      size_t size = height * width * sizeof(float);
      float *matrix = malloc(size), *expected = malloc(size);
      for (size_t index = 0; index < height * width; index++) {
        matrix[index] = (float)index;
        expected[index % width * height + index / width] = (float)index;
      }
      CHECK("transpose", size, expected, byz_transpose(matrix, height, width, result));
      free(expected);
      free(matrix);
    }
  }
}

int main(void) {
  best_set = byz_best_instructions();
  const char *names[] = {"baseline only", "baseline and AVX2", "baseline, AVX2 and AVX-512"};
  // Around the sizes of registers and blocks.
  const size_t lengths[] = {0, 1, 3, 4, 7, 8, 9, 15, 16, 17, 31, 32, 33, 47, 127, 128, 129, 150, 300};
  for (kind = 0; kind < kind_count; kind++) {
    for (size_t index = 0; index < sizeof lengths / sizeof lengths[0]; index++) {
      length = lengths[index];
      for (count = 1; count <= max_rows; count += count < 20 ? 1 : 13) {
        seed_with((kind * 1000 + length) * 100 + count);
        check_case();
      }
    }
  }
  check_transposed();
  free(result);
  printf("%zu results of kernels, %s: %zu differ from those of the naive versions; digest %016llx\n", compared,
         names[best_set], different, (unsigned long long)digest);
  return different == 0 ? 0 : 1;
}
