#define PARTS (LANES == 4 ? 4 : 2)

typedef double NAME(doubles) __attribute__((ext_vector_type(LANES / 2)));
typedef float NAME(halves) __attribute__((ext_vector_type(LANES / 2)));

// Sorts a block of `count` rows. `count` is a constant, so that all values stay in registers.
INLINE void NAME(sort_constant)(
  const float *const *rows, const int count, size_t start, size_t inBlock, NAME(floats) *values
) {
  NAME(floats) sorted[byz_register_rows];
  // Tests for a partial block once, instead of in the load of each row.
  if (inBlock == LANES) {
    UNROLL for (int row = 0; row < count; row++) sorted[row] = NAME(load)(rows[row] + start, LANES);
  } else {
    UNROLL for (int row = 0; row < count; row++) sorted[row] = NAME(load_part)(rows[row] + start, inBlock);
  }
#define ORDER(low, high) \
  if (high < count) NAME(order)(&sorted[low], &sorted[high]);
  SORTING_NETWORK(ORDER)
#undef ORDER
  UNROLL for (int rank = 0; rank < count; rank++) values[PARTS * rank] = sorted[rank];
}

static void NAME(sort_few)(
  const float *const *rows, size_t count, size_t start, size_t inBlock, NAME(floats) *values
) {
#define CASE(count) case count: NAME(sort_constant)(rows, count, start, inBlock, values); break;
  switch (count) {
    CASE(1) CASE(2) CASE(3) CASE(4) CASE(5) CASE(6) CASE(7) CASE(8)
    CASE(9) CASE(10) CASE(11) CASE(12) CASE(13) CASE(14) CASE(15) CASE(16)
  }
#undef CASE
}

INLINE NAME(doubles) NAME(value)(const NAME(halves) *values, size_t rank) {
  return __builtin_convertvector(values[2 * PARTS * rank], NAME(doubles));
}

// The mean of the `count` - `dropped` = k values closest to `center`.
//
// 1. They have consecutive ranks. So of two values whose ranks differ by k, at most one is among them.
// 2. The upper one is excluded unless the lower one is further away, and then the lower one is.
// 3. Excluded values add zero, which changes no sum that starts with +0.
INLINE NAME(doubles) NAME(mean_around)(
  NAME(doubles) center, const NAME(halves) *values, size_t count, size_t dropped
) {
  size_t kept = count - dropped;
  NAME(doubles) sum = 0;
  for (size_t rank = 0; rank < count; rank++) {
    NAME(doubles) value = NAME(value)(values, rank), added = value;
    if (rank < dropped) added = center - value > NAME(value)(values, rank + kept) - center ? 0 : added;
    if (rank >= kept) added = center - NAME(value)(values, rank - kept) > value - center ? added : 0;
    sum += added;
  }
  return sum / (double)kept;
}

INLINE NAME(halves) NAME(fold)(enum byz_fold fold, size_t dropped, const NAME(halves) *values, size_t count) {
  NAME(doubles) mean;
  if (fold == byz_fold_around_median) {
    mean = (NAME(value)(values, (count - 1) / 2) + NAME(value)(values, count / 2)) / 2;
  } else {
    mean = 0;
    for (size_t rank = dropped; rank < count - dropped; rank++) mean += NAME(value)(values, rank);
    mean /= (double)(count - 2 * dropped);
  }
  if (fold != byz_fold_middle) mean = NAME(mean_around)(mean, values, count, dropped);
  return __builtin_convertvector(mean, NAME(halves));
}

// Each register has `inBlock` <= LANES elements. Register `part` of a rank is values[PARTS * rank + part].
INLINE void NAME(sort_block)(
  struct byz_network network, const float *const *rows, size_t count, size_t start, size_t inBlock, size_t parts,
  NAME(floats) *values
) {
  if (count <= byz_register_rows) {
    for (size_t part = 0; part < parts; part++) {
      NAME(sort_few)(rows, count, start + LANES * part, inBlock, values + part);
    }
  } else {
    NAME(select_block)(network, rows, count, start, inBlock, parts, values);
  }
}

INLINE void NAME(fold_block)(
  enum byz_fold fold, size_t dropped, struct byz_network network, const float *const *rows, size_t count, size_t start,
  size_t inBlock, size_t parts, NAME(floats) *values, float *result
) {
  NAME(sort_block)(network, rows, count, start, inBlock, parts, values);
  for (size_t part = 0; part < parts; part++) {
    const NAME(halves) *halves = (const NAME(halves) *)(values + part);
    NAME(floats) block;
    block.lo = NAME(fold)(fold, dropped, halves, count);
    block.hi = NAME(fold)(fold, dropped, halves + 1, count);
    NAME(store)(block, result + start + LANES * part, inBlock);
  }
}

static void NAME(fold_sorted)(
  enum byz_fold fold, size_t dropped, struct byz_network network, const float *const *rows, size_t count, size_t length,
  NAME(floats) *values, float *result
) {
  size_t start = 0;
  for (; start + PARTS * LANES <= length; start += PARTS * LANES) {
    NAME(fold_block)(fold, dropped, network, rows, count, start, LANES, PARTS, values, result);
  }
  for (; start < length; start += LANES) {
    size_t inBlock = length - start < LANES ? length - start : LANES;
    NAME(fold_block)(fold, dropped, network, rows, count, start, inBlock, 1, values, result);
  }
}

#undef PARTS
