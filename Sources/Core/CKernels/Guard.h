#define PARTS (LANES == 4 ? 4 : 2)

INLINE NAME(floats) NAME(clamped)(NAME(floats) block, NAME(floats) low, NAME(floats) high) {
  block = block > low ? block : low;
  return block < high ? block : high;
}

INLINE void NAME(clamp_block)(
  struct byz_network network, const float *const *rows, size_t count, size_t dropped, size_t start, size_t inBlock,
  size_t parts, NAME(floats) *values, const float *elements, float *result
) {
  NAME(sort_block)(network, rows, count, start, inBlock, parts, values);
  for (size_t part = 0; part < parts; part++) {
    size_t at = start + LANES * part;
    NAME(floats) low = values[PARTS * dropped + part];
    NAME(floats) high = values[PARTS * (count - 1 - dropped) + part];
    // Adding +0 turns -0 into +0, since the sort does not order zeros by their sign.
    NAME(store)(NAME(clamped)(NAME(load)(elements + at, inBlock), low, high) + 0.0f, result + at, inBlock);
  }
}

static void NAME(clamp)(
  struct byz_network network, const float *const *rows, size_t count, size_t dropped, size_t length,
  NAME(floats) *scratch, const float *elements, float *result
) {
  size_t start = 0;
  for (; start + PARTS * LANES <= length; start += PARTS * LANES) {
    NAME(clamp_block)(network, rows, count, dropped, start, LANES, PARTS, scratch, elements, result);
  }
  for (; start < length; start += LANES) {
    size_t inBlock = length - start < LANES ? length - start : LANES;
    NAME(clamp_block)(network, rows, count, dropped, start, inBlock, 1, scratch, elements, result);
  }
}

// A block has up to 16 elements with every instruction set, so that the sums have the same order.
INLINE void NAME(distance_block)(struct byz_distance_update update, size_t start, size_t inBlock, floats16 *sums) {
  floats16 row = 0, center = 0;
  shorts16 stored = 0;
  memcpy(&row, update.row + start, inBlock * sizeof(float));
  memcpy(&center, update.center + start, inBlock * sizeof(float));
  if (update.previous != NULL) memcpy(&stored, (const uint16_t *)update.previous + start, inBlock * sizeof(uint16_t));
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
