// Converts a block to doubles, and pads its last group of eight with zeros, which add nothing to a distance.
static void NAME(widen)(const float *elements, size_t count, doubles8 *block) {
  size_t whole = count / 8;
  for (size_t step = 0; step < whole; step++) {
    // Prefetch the vector's next block: the processor cannot predict it when many vectors are read in turn. Past the
    // end of the vector, this has no effect.
    __builtin_prefetch(elements + 8 * step + byz_distance_block);
    block[step] = __builtin_convertvector(*(const unaligned_floats8 *)(elements + 8 * step), doubles8);
  }
  if (count % 8 == 0) return;
  doubles8 last = 0;
  for (size_t lane = 0; lane < count % 8; lane++) last[lane] = elements[8 * whole + lane];
  block[whole] = last;
}

// The product of two floats is exact in a double, so fusing it with the sum changes no bit.
INLINE void NAME(add_product)(doubles8 *sum, const doubles8 *left, const doubles8 *right) {
#pragma clang fp contract(fast)
  *sum += *left * *right;
}

// Adds one block's contribution to a tile of the result matrix. The tile pairs `rows` <= 4 vectors at `left` with
// `count` <= 4 vectors at `right`, and its rows are `stride` apart in `results`. Computing several sums at a time hides
// the latency of additions.
INLINE void NAME(add_tile)(
  enum byz_pair_term term, const doubles8 *left, int rows, const doubles8 *right, int count, size_t steps,
  double *results, size_t stride
) {
  doubles8 sums[4][4] = {0};
  for (size_t step = 0; step < steps; step++) {
    UNROLL for (int column = 0; column < count; column++) {
      doubles8 other = right[column * STEPS + step];
      UNROLL for (int row = 0; row < rows; row++) {
        doubles8 difference = left[row * STEPS + step] - other;
        if (term == byz_pair_term_square) sums[row][column] += difference * difference;
        if (term == byz_pair_term_product) NAME(add_product)(&sums[row][column], left + row * STEPS + step, &other);
      }
    }
  }
  UNROLL for (int row = 0; row < rows; row++) {
    doubles4 fours[4];
    UNROLL for (int column = 0; column < 4; column++) fours[column] = sums[row][column].lo + sums[row][column].hi;
    // Reduces each column's four partial sums to one. The shuffles let all columns share the additions.
    doubles4 first = __builtin_shufflevector(fours[0], fours[1], 0, 1, 4, 5)
      + __builtin_shufflevector(fours[0], fours[1], 2, 3, 6, 7);
    doubles4 second = __builtin_shufflevector(fours[2], fours[3], 0, 1, 4, 5)
      + __builtin_shufflevector(fours[2], fours[3], 2, 3, 6, 7);
    doubles4 totals = __builtin_shufflevector(first, second, 0, 2, 4, 6)
      + __builtin_shufflevector(first, second, 1, 3, 5, 7);
    UNROLL for (int column = 0; column < count; column++) results[row * stride + column] += totals[column];
  }
}

// Like `add_tile`, for any `count`.
INLINE void NAME(add_tiles)(
  enum byz_pair_term term, const doubles8 *left, int rows, const doubles8 *right, size_t count, size_t steps,
  double *results, size_t stride
) {
  size_t column = 0;
  for (; column + 4 <= count; column += 4) {
    NAME(add_tile)(term, left, rows, right + STEPS * column, 4, steps, results + column, stride);
  }
  switch (count - column) {
    case 1: NAME(add_tile)(term, left, rows, right + STEPS * column, 1, steps, results + column, stride); break;
    case 2: NAME(add_tile)(term, left, rows, right + STEPS * column, 2, steps, results + column, stride); break;
    case 3: NAME(add_tile)(term, left, rows, right + STEPS * column, 3, steps, results + column, stride); break;
  }
}

// Adds one block's contribution to `rows` rows of the result matrix, starting at row `first` and column `first`.
INLINE void NAME(add_rows)(
  enum byz_pair_term term, const doubles8 *blocks, size_t first, int rows, size_t count, size_t steps, double *sums
) {
  const doubles8 *start = blocks + STEPS * first;
  NAME(add_tiles)(term, start, rows, start, count - first, steps, sums + count * first + first, count);
}

INLINE void NAME(add_block)(
  enum byz_pair_term term, const doubles8 *blocks, size_t count, size_t wanted, size_t steps, double *sums
) {
  // Only AVX-512 has the registers for four rows at a time.
  size_t row = 0;
  for (; LANES == 16 && row + 4 <= wanted; row += 4) NAME(add_rows)(term, blocks, row, 4, count, steps, sums);
  for (; row < wanted; row++) NAME(add_rows)(term, blocks, row, 1, count, steps, sums);
  for (; row < count; row++) {
    NAME(add_tile)(term, blocks + STEPS * row, 1, blocks + STEPS * row, 1, steps, sums + count * row + row, 0);
  }
}

static void NAME(pair_sums)(
  enum byz_pair_term term, const float *const *rows, size_t count, size_t wanted, size_t length, doubles8 *scratch,
  double *sums
) {
  for (size_t index = 0; index < count * count; index++) sums[index] = 0;
  for (size_t start = 0; start < length; start += byz_distance_block) {
    size_t rest = length - start;
    size_t inBlock = rest < byz_distance_block ? rest : byz_distance_block;
    for (size_t row = 0; row < count; row++) NAME(widen)(rows[row] + start, inBlock, scratch + STEPS * row);
    size_t steps = (inBlock + 7) / 8;
    // With a constant term, the inner loop has no branch.
    if (term == byz_pair_term_product) NAME(add_block)(byz_pair_term_product, scratch, count, wanted, steps, sums);
    if (term == byz_pair_term_square) NAME(add_block)(byz_pair_term_square, scratch, count, wanted, steps, sums);
  }
  for (size_t first = 0; first < count; first++) {
    for (size_t second = 0; second < first; second++) sums[count * first + second] = sums[count * second + first];
  }
}

static void NAME(helps)(
  const float *const *momentums, const float *const *previous, float factor, size_t jurors, const float *const *rows,
  size_t count, size_t length, doubles8 *scratch, double *sums
) {
  const enum byz_pair_term term = byz_pair_term_product;
  doubles8 *gradients = scratch + STEPS * count;
  for (size_t index = 0; index < jurors * count; index++) sums[index] = 0;
  for (size_t start = 0; start < length; start += byz_distance_block) {
    size_t rest = length - start;
    size_t inBlock = rest < byz_distance_block ? rest : byz_distance_block;
    for (size_t row = 0; row < count; row++) NAME(widen)(rows[row] + start, inBlock, scratch + STEPS * row);
    for (size_t juror = 0; juror < jurors; juror++) {
      // Floats, so that their products are exact. Halves cannot overflow.
      float gradient[byz_distance_block];
      for (size_t index = 0; index < inBlock; index++) {
        gradient[index] = 0.5f * momentums[juror][start + index] - 0.5f * factor * previous[juror][start + index];
      }
      NAME(widen)(gradient, inBlock, gradients + STEPS * juror);
    }
    size_t steps = (inBlock + 7) / 8, juror = 0;
    for (; LANES == 16 && juror + 4 <= jurors; juror += 4) {
      NAME(add_tiles)(term, gradients + STEPS * juror, 4, scratch, count, steps, sums + count * juror, count);
    }
    for (; juror < jurors; juror++) {
      NAME(add_tiles)(term, gradients + STEPS * juror, 1, scratch, count, steps, sums + count * juror, count);
    }
  }
}
