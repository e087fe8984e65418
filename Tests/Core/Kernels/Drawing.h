// Random inputs, equal on every host.

static uint64_t state;

// Starts the sequence of `seed`.
static void seed_with(uint64_t seed) {
  state = (seed + 1) * 0x9E3779B97F4A7C15;
}

// A number below `bound`, which must be far below 2^32.
static size_t below(size_t bound) {
  // A linear congruential generator. The upper half of its state is random enough.
  state = state * 6364136223846793005 + 1442695040888963407;
  return (size_t)((state >> 32) * bound >> 32);
}

// The elements of random vectors.
enum kind {
  kind_grid,       // Integers from -2 to 2, including -0: many exact ties.
  kind_zeros,      // Mostly zeros of both signs.
  kind_plain,      // Between -1 and 1.
  kind_huge,       // Near 1e30 and up to the largest finite magnitude.
  kind_denormal,   // A few of the smallest magnitudes.
  kind_offset,     // Between 1e6 - 1 and 1e6 + 1.
  kind_any,        // Any finite bits.
  kind_mixed,      // Any of the above, element by element.
  kind_count,
};

static float draw(enum kind kind) {
  float sign = below(2) == 0 ? 1 : -1, plain = sign * (float)below(1 << 24) / (1 << 24);
  switch (kind) {
    case kind_grid: return sign * (float)below(3);
    case kind_zeros: return below(8) == 0 ? plain : sign * 0;
    case kind_plain: return plain;
    case kind_huge: return below(4) == 0 ? sign * FLT_MAX : below(2) == 0 ? 3e38f * plain : 1e30f * plain;
    case kind_denormal: return sign * (float)below(5) * FLT_TRUE_MIN;
    case kind_offset: return 1e6f + plain;
    case kind_any: {
      uint32_t bits = (uint32_t)(below(1 << 16) << 16 | below(1 << 16));
      float value;
      memcpy(&value, &bits, sizeof value);
      return isfinite(value) ? value : plain;
    }
    default: return draw((enum kind)below(kind_mixed));
  }
}
