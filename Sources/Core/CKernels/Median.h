typedef float NAME(floats) __attribute__((ext_vector_type(LANES)));
typedef float NAME(unaligned_floats) __attribute__((ext_vector_type(LANES), aligned(4)));
typedef int NAME(ints) __attribute__((ext_vector_type(LANES)));

// The last, shorter block, padded with zeros.
static NAME(floats) NAME(load_part)(const float *elements, size_t count) {
  NAME(floats) block = 0;
  memcpy(&block, elements, count * sizeof(float));
  return block;
}

INLINE NAME(floats) NAME(load)(const float *elements, size_t count) {
  return count == LANES ? *(const NAME(unaligned_floats) *)elements : NAME(load_part)(elements, count);
}

INLINE void NAME(store)(NAME(floats) block, float *elements, size_t count) {
  if (count == LANES) {
    *(NAME(unaligned_floats) *)elements = block;
  } else {
    memcpy(elements, &block, count * sizeof(float));
  }
}

// Compiles to a minimum and a maximum, without a branch.
INLINE void NAME(order)(NAME(floats) *low, NAME(floats) *high) {
  NAME(floats) left = *low, right = *high;
  *low = left < right ? left : right;
  *high = left < right ? right : left;
}

// Corrects the signs of zeros: if -0 is less than +0, a zero at `rank` is -0 exactly if more than `rank` values have
// the sign bit set.
INLINE NAME(floats) NAME(sign_zeros)(NAME(floats) block, int rank, NAME(ints) negatives) {
  // The difference is negative exactly if `negatives` > `rank`. Its sign bit alone, read as a float, is then -0.
  NAME(ints) signs = (rank - negatives) & INT_MIN;
  return block == 0 ? (NAME(floats))signs : block;
}

// The median from the two middle values, which are the same for an odd number of rows.
//
// Comparisons treat -0 and +0 as equal, so their sorted order depends on the order of the inputs. The sign of a zero is
// therefore corrected here: the median of identical models must have the same bits as these models.
INLINE NAME(floats) NAME(median_between)(
  NAME(floats) lower, NAME(floats) upper, const float *const *rows, int count, size_t start, size_t inBlock
) {
  if (__builtin_reduce_or((lower == 0) | (upper == 0)) != 0) {
    NAME(ints) negatives = 0;
    for (int row = 0; row < count; row++) negatives -= (NAME(ints))NAME(load)(rows[row] + start, inBlock) >> 31;
    lower = NAME(sign_zeros)(lower, (count - 1) / 2, negatives);
    upper = NAME(sign_zeros)(upper, count / 2, negatives);
  }
  if (count % 2 == 1) return lower;
  // The mean is rounded only once: halving rounds only if its result is subnormal, and then the sum was exact. If the
  // sum overflows, halving the values first is exact.
  NAME(floats) sum = lower + upper, halves = lower * 0.5f + upper * 0.5f;
  NAME(ints) isFinite = (sum < INFINITY) & (sum > -INFINITY);
  return isFinite ? sum * 0.5f : halves;
}

// Moves the smallest of `count` values to the start, and the largest to the end.
INLINE void NAME(order_extremes)(NAME(floats) *values, int count) {
  UNROLL for (int index = 0; index < count / 2; index++) NAME(order)(&values[index], &values[count - 1 - index]);
  UNROLL for (int index = 1; index < (count + 1) / 2; index++) NAME(order)(&values[0], &values[index]);
  UNROLL for (int index = count / 2; index < count - 1; index++) NAME(order)(&values[index], &values[count - 1]);
}

// The median of a block of `count` rows. The count is a constant, so all loops are unrolled and all values in
// registers.
//
// 1. Among any n / 2 + 2 of n values, neither the smallest nor the largest is one of the two middle values.
// 2. Dropping both leaves the same middle values.
// 3. So each round drops two values and loads one.
INLINE NAME(floats) NAME(median_block)(const float *const *rows, const int count, size_t start, size_t inBlock) {
  const int first = count < 3 ? count : count / 2 + 2, last = count % 2 == 1 ? 3 : 4;
  // The last round leaves the middle values from values[1] on. Fewer than three rows need no round, and load there.
  NAME(floats) values[byz_register_rows / 2 + 2], *begin = count < 3 ? values + 1 : values;
  UNROLL for (int row = 0; row < first; row++) begin[row] = NAME(load)(rows[row] + start, inBlock);
#define ROUND(held) \
  if (held <= first && held >= last) { \
    NAME(order_extremes)(values, held); \
    if (held > last) values[0] = NAME(load)(rows[2 * first - held] + start, inBlock); \
  }
  ROUND(10) ROUND(9) ROUND(8) ROUND(7) ROUND(6) ROUND(5) ROUND(4) ROUND(3)
#undef ROUND
  if (count % 2 == 0) NAME(order)(&values[1], &values[2]);
  return NAME(median_between)(values[1], values[2 - count % 2], rows, count, start, inBlock);
}

INLINE void NAME(median_of)(const float *const *rows, const int count, size_t length, float *result) {
  size_t start = 0;
  for (; start + LANES <= length; start += LANES) {
    NAME(store)(NAME(median_block)(rows, count, start, LANES), result + start, LANES);
  }
  if (start == length) return;
  NAME(store)(NAME(median_block)(rows, count, start, length - start), result + start, length - start);
}

static void NAME(median_in_registers)(const float *const *rows, size_t count, size_t length, float *result) {
#define CASE(count) case count: NAME(median_of)(rows, count, length, result); break;
  switch (count) {
    CASE(1) CASE(2) CASE(3) CASE(4) CASE(5) CASE(6) CASE(7) CASE(8)
    CASE(9) CASE(10) CASE(11) CASE(12) CASE(13) CASE(14) CASE(15) CASE(16)
  }
#undef CASE
}
