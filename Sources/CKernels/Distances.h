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

// Adds a block's part of the distances between `rows` <= 2 rows from `left` on and `count` <= 4 rows from `right` on.
// The sums for each left row are `stride` apart. Several sums at a time hide the latency of additions.
INLINE void NAME(add_squares)(
  const doubles8 *left, int rows, const doubles8 *right, int count, size_t steps, double *squares, size_t stride
) {
  doubles8 sums[2][4] = {0};
  for (size_t step = 0; step < steps; step++) {
    UNROLL for (int column = 0; column < count; column++) {
      doubles8 other = right[column * STEPS + step];
      UNROLL for (int row = 0; row < rows; row++) {
        doubles8 difference = left[row * STEPS + step] - other;
        sums[row][column] += difference * difference;
      }
    }
  }
  UNROLL for (int row = 0; row < rows; row++) {
    doubles4 fours[4];
    UNROLL for (int column = 0; column < 4; column++) fours[column] = sums[row][column].lo + sums[row][column].hi;
    // The other two additions for all columns together, as columns of a transposed matrix.
    doubles4 first = __builtin_shufflevector(fours[0], fours[1], 0, 1, 4, 5)
      + __builtin_shufflevector(fours[0], fours[1], 2, 3, 6, 7);
    doubles4 second = __builtin_shufflevector(fours[2], fours[3], 0, 1, 4, 5)
      + __builtin_shufflevector(fours[2], fours[3], 2, 3, 6, 7);
    doubles4 totals = __builtin_shufflevector(first, second, 0, 2, 4, 6)
      + __builtin_shufflevector(first, second, 1, 3, 5, 7);
    UNROLL for (int column = 0; column < count; column++) squares[row * stride + column] += totals[column];
  }
}

// As add_squares, for any `count` of rows on the right.
INLINE void NAME(add_rows)(
  const doubles8 *left, int rows, const doubles8 *right, size_t count, size_t steps, double *squares, size_t stride
) {
  size_t column = 0;
  for (; column + 4 <= count; column += 4) {
    NAME(add_squares)(left, rows, right + STEPS * column, 4, steps, squares + column, stride);
  }
  switch (count - column) {
    case 1: NAME(add_squares)(left, rows, right + STEPS * column, 1, steps, squares + column, stride); break;
    case 2: NAME(add_squares)(left, rows, right + STEPS * column, 2, steps, squares + column, stride); break;
    case 3: NAME(add_squares)(left, rows, right + STEPS * column, 3, steps, squares + column, stride); break;
  }
}

static void NAME(squared_distances)(
  const float *const *rows, size_t count, size_t wanted, size_t length, doubles8 *scratch, double *squares
) {
  for (size_t index = 0; index < count * count; index++) squares[index] = 0;
  for (size_t start = 0; start < length; start += byz_distance_block) {
    size_t rest = length - start;
    size_t inBlock = rest < byz_distance_block ? rest : byz_distance_block;
    for (size_t row = 0; row < count; row++) NAME(widen)(rows[row] + start, inBlock, scratch + STEPS * row);
    size_t steps = (inBlock + 7) / 8;
    // Two rows at a time, with each other and with all later rows.
    for (size_t first = 0; first < wanted && first + 2 <= count; first += 2) {
      const doubles8 *left = scratch + STEPS * first;
      double *sums = squares + count * first + first;
      NAME(add_squares)(left, 1, left + STEPS, 1, steps, sums + 1, 0);
      const doubles8 *others = left + 2 * STEPS;
      size_t rest = count - first - 2;
      // Two rows need more registers than four floats each, and are faster one after the other.
      if (LANES == 4) {
        NAME(add_rows)(left, 1, others, rest, steps, sums + 2, 0);
        NAME(add_rows)(left + STEPS, 1, others, rest, steps, sums + count + 2, 0);
      } else {
        NAME(add_rows)(left, 2, others, rest, steps, sums + 2, count);
      }
    }
  }
  for (size_t first = 0; first < count; first++) {
    for (size_t second = 0; second < first; second++) squares[count * first + second] = squares[count * second + first];
  }
}
