#define PARTS (LANES == 4 ? 4 : 2)

INLINE NAME(floats) NAME(clamped)(NAME(floats) block, NAME(floats) low, NAME(floats) high) {
  block = block > low ? block : low;
  return block < high ? block : high;
}

// Clamps `block` to the range of the `sorted` values without the `guard.dropped` smallest and largest.
INLINE NAME(floats) NAME(within_middle)(
  NAME(floats) block, struct byz_guard guard, const NAME(floats) *sorted, size_t part
) {
  return NAME(clamped)(
    block, sorted[PARTS * guard.dropped + part], sorted[PARTS * (guard.count - 1 - guard.dropped) + part]);
}

INLINE void NAME(guard_block)(
  struct byz_guard guard, size_t start, size_t inBlock, size_t parts, NAME(floats) *values, float *result
) {
  NAME(floats) corrected[PARTS];
  NAME(sort_block)(guard.network, guard.deviations, guard.count, start, inBlock, parts, values);
  for (size_t part = 0; part < parts; part++) {
    size_t at = start + LANES * part;
    NAME(floats) mean = {0};
    for (size_t row = 0; row < guard.count; row++) {
      mean += guard.shares[row] * NAME(load)(guard.deviations[row] + at, inBlock);
    }
    mean = NAME(within_middle)(mean, guard, values, part);
    corrected[part] = NAME(load)(guard.center + at, inBlock) + guard.weight * mean;
  }
  NAME(sort_block)(guard.network, guard.rows, guard.count, start, inBlock, parts, values);
  for (size_t part = 0; part < parts; part++) {
    // Adding +0 turns -0 into +0, since the sort does not order zeros by their sign.
    NAME(floats) guarded = NAME(within_middle)(corrected[part], guard, values, part) + 0.0f;
    NAME(store)(guarded, result + start + LANES * part, inBlock);
  }
}

static void NAME(guard_center)(struct byz_guard guard, size_t length, NAME(floats) *scratch, float *result) {
  size_t start = 0;
  for (; start + PARTS * LANES <= length; start += PARTS * LANES) {
    NAME(guard_block)(guard, start, LANES, PARTS, scratch, result);
  }
  for (; start < length; start += LANES) {
    NAME(guard_block)(guard, start, length - start < LANES ? length - start : LANES, 1, scratch, result);
  }
}

INLINE void NAME(update_block)(struct byz_deviation_update update, size_t start, size_t inBlock, float *result) {
  NAME(floats) block = NAME(load)(update.row + start, inBlock) - NAME(load)(update.aggregate + start, inBlock);
  block = update.weight * NAME(clamped)(block, -FLT_MAX, FLT_MAX);
  block += update.decay * NAME(load)(update.deviation + start, inBlock);
  // Processors are a hundred times slower with subnormal numbers, to which the deviation of an idle element decays.
  block = ((block < FLT_MIN) & (block > -FLT_MIN)) ? 0 : block;
  NAME(store)(NAME(clamped)(block, -FLT_MAX, FLT_MAX), result + start, inBlock);
}

static void NAME(update_deviation)(struct byz_deviation_update update, size_t length, float *result) {
  size_t start = 0;
  for (; start + LANES <= length; start += LANES) NAME(update_block)(update, start, LANES, result);
  if (start < length) NAME(update_block)(update, start, length - start, result);
}

#undef PARTS
