// Registers of each row that pass through the network together. This spreads the cost of reading comparators, and uses
// complete cache lines.
#define PARTS (LANES == 4 ? 4 : 2)

// Sorts groups of four rows, which replaces the first three steps of the network.
INLINE void NAME(load_sorted)(
  const float *const *rows, size_t count, size_t start, size_t inBlock, NAME(floats) *values
) {
  NAME(floats) four[4];
  // Missing rows sort to the end of the last group, where they are not read.
  UNROLL for (size_t row = 0; row < 4; row++) {
    four[row] = row < count ? NAME(load)(rows[row] + start, inBlock) : INFINITY;
  }
  NAME(order)(&four[0], &four[1]);
  NAME(order)(&four[2], &four[3]);
  NAME(order)(&four[0], &four[2]);
  NAME(order)(&four[1], &four[3]);
  NAME(order)(&four[1], &four[2]);
  UNROLL for (size_t row = 0; row < 4; row++) values[PARTS * row] = four[row];
}

INLINE void NAME(compare)(struct byz_comparator comparator, size_t parts, NAME(floats) *values) {
  UNROLL for (size_t part = 0; part < parts; part++) {
    NAME(floats) low = values[PARTS * comparator.low + part], high = values[PARTS * comparator.high + part];
    NAME(order)(&low, &high);
    if (comparator.is_low_read) values[PARTS * comparator.low + part] = low;
    if (comparator.is_high_read) values[PARTS * comparator.high + part] = high;
  }
}

// Loads `parts` registers of each row, with `inBlock` <= LANES elements each, from `start` on, and passes them through
// the network.
INLINE void NAME(select_block)(
  struct byz_network network, const float *const *rows, size_t count, size_t start, size_t inBlock, size_t parts,
  NAME(floats) *values
) {
  for (size_t row = 0; row < count; row += 4) {
    UNROLL for (size_t part = 0; part < parts; part++) {
      NAME(load_sorted)(rows + row, count - row, start + LANES * part, inBlock, values + PARTS * row + part);
    }
  }
  // Late comparators skip the stores of values that are never read again. Early ones store both values, since
  // mispredicted branches would cost more than the stores.
  for (size_t index = 0; index < network.whole; index++) {
    struct byz_comparator comparator = {network.comparators[index].low, network.comparators[index].high, true, true};
    NAME(compare)(comparator, parts, values);
  }
  for (size_t index = network.whole; index < network.count; index++) {
    NAME(compare)(network.comparators[index], parts, values);
  }
}

INLINE void NAME(network_block)(
  struct byz_network network, const float *const *rows, size_t count, size_t start, size_t inBlock, size_t parts,
  NAME(floats) *values, float *result
) {
  NAME(select_block)(network, rows, count, start, inBlock, parts, values);
  const NAME(floats) *lower = values + PARTS * ((count - 1) / 2), *upper = values + PARTS * (count / 2);
  UNROLL for (size_t part = 0; part < parts; part++) {
    size_t coordinate = start + LANES * part;
    NAME(store)(
      NAME(median_between)(lower[part], upper[part], rows, (int)count, coordinate, inBlock),
      result + coordinate, inBlock);
  }
}

static void NAME(median_by_network)(
  struct byz_network network, const float *const *rows, size_t count, size_t length, NAME(floats) *values, float *result
) {
  size_t start = 0;
  for (; start + PARTS * LANES <= length; start += PARTS * LANES) {
    NAME(network_block)(network, rows, count, start, LANES, PARTS, values, result);
  }
  for (; start < length; start += LANES) {
    size_t inBlock = length - start < LANES ? length - start : LANES;
    NAME(network_block)(network, rows, count, start, inBlock, 1, values, result);
  }
}

#undef PARTS
