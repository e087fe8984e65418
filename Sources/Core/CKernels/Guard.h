#define PARTS (LANES == 4 ? 4 : 2)

INLINE NAME(floats) NAME(clamped)(NAME(floats) block, NAME(floats) low, NAME(floats) high) {
  block = block > low ? block : low;
  return block < high ? block : high;
}

INLINE void NAME(guard_block)(
  struct byz_guard guard, size_t start, size_t inBlock, size_t parts, NAME(floats) *values, float *clamped,
  float *excess
) {
  NAME(sort_block)(guard.network, guard.rows, guard.count, start, inBlock, parts, values);
  for (size_t part = 0; part < parts; part++) {
    size_t at = start + LANES * part;
    NAME(floats) mean = {0};
    for (size_t row = 0; row < guard.count; row++) {
      mean += guard.shares[row] * NAME(load)(guard.deviations[row] + at, inBlock);
    }
    mean = NAME(clamped)(mean, -FLT_MAX, FLT_MAX);
    NAME(floats) wanted = NAME(load)(guard.center + at, inBlock) + guard.weight * mean;
    NAME(floats) low = values[PARTS * guard.dropped + part];
    NAME(floats) high = values[PARTS * (guard.count - 1 - guard.dropped) + part];
    // Adding +0 turns -0 into +0, since the sort does not order zeros by their sign.
    NAME(floats) within = NAME(clamped)(wanted, low, high) + 0.0f;
    NAME(store)(within, clamped + at, inBlock);
    NAME(store)(wanted - within, excess + at, inBlock);
  }
}

static void NAME(guard_center)(
  struct byz_guard guard, size_t length, NAME(floats) *scratch, float *clamped, float *excess
) {
  size_t start = 0;
  for (; start + PARTS * LANES <= length; start += PARTS * LANES) {
    NAME(guard_block)(guard, start, LANES, PARTS, scratch, clamped, excess);
  }
  for (; start < length; start += LANES) {
    NAME(guard_block)(guard, start, length - start < LANES ? length - start : LANES, 1, scratch, clamped, excess);
  }
}

// A block has up to 16 elements with every instruction set, so that the sums have the same order.
INLINE void NAME(distance_block)(struct byz_distance_update update, size_t start, size_t inBlock, floats16 *sums) {
  floats16 row = 0, center = 0;
  shorts16 stored = 0;
  memcpy(&row, update.row + start, inBlock * sizeof(float));
  memcpy(&center, update.center + start, inBlock * sizeof(float));
  memcpy(&stored, (const uint16_t *)update.previous + start, inBlock * sizeof(uint16_t));
  floats16 distance = __builtin_elementwise_abs(row - center);
  floats16 previous = (floats16)(__builtin_convertvector(stored, words16) << 16);
  // These two limits keep all products above the subnormal numbers, with which processors are slow.
  distance = distance < 0x1p-56f ? 0 : distance;
  previous = previous < 0x1p-120f ? 0 : previous;
  floats16 square = (1 - update.share) * previous + update.share * (distance * distance);
  *sums += square;
  square = square < FLT_MAX ? square : FLT_MAX;
  memcpy(update.squares + start, &square, inBlock * sizeof(float));
  if (update.next == NULL) return;
  stored = __builtin_convertvector((words16)square >> 16, shorts16);
  memcpy((uint16_t *)update.next + start, &stored, inBlock * sizeof(uint16_t));
}

static double NAME(update_distances)(struct byz_distance_update update, size_t length) {
  floats16 sums = 0;
  size_t start = 0;
  for (; start + 16 <= length; start += 16) NAME(distance_block)(update, start, 16, &sums);
  if (start < length) NAME(distance_block)(update, start, length - start, &sums);
  double total = 0;
  for (int lane = 0; lane < 16; lane++) total += sums[lane];
  return total;
}

INLINE void NAME(limit_block)(
  struct byz_network network, const float *const *squares, size_t count, size_t dropped, size_t start, size_t inBlock,
  size_t parts, NAME(floats) *values, float *excess
) {
  NAME(sort_block)(network, squares, count, start, inBlock, parts, values);
  for (size_t part = 0; part < parts; part++) {
    float *elements = excess + start + LANES * part;
    NAME(floats) limit = __builtin_elementwise_sqrt(values[PARTS * (count - 1 - dropped) + part]);
    NAME(store)(NAME(clamped)(NAME(load)(elements, inBlock), -limit, limit), elements, inBlock);
  }
}

static void NAME(limit_excess)(
  struct byz_network network, const float *const *squares, size_t count, size_t dropped, size_t length,
  NAME(floats) *scratch, float *excess
) {
  size_t start = 0;
  for (; start + PARTS * LANES <= length; start += PARTS * LANES) {
    NAME(limit_block)(network, squares, count, dropped, start, LANES, PARTS, scratch, excess);
  }
  for (; start < length; start += LANES) {
    size_t inBlock = length - start < LANES ? length - start : LANES;
    NAME(limit_block)(network, squares, count, dropped, start, inBlock, 1, scratch, excess);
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
