INLINE void NAME(add_signed)(doubles8 *sums, const float *elements, uint64_t signs) {
  const ints8 masks = {1, 2, 4, 8, 16, 32, 64, 128};
  UNROLL for (int row = 0; row < 8; row++) {
    ints8 kept = ((ints8)(int)(signs >> 8 * row & 0xFF) & masks) == 0;
    ints8 bits = (ints8) * (const unaligned_floats8 *)(elements + 8 * row) ^ (~kept & (ints8)INT_MIN);
    *sums += __builtin_convertvector((floats8)bits, doubles8);
  }
}

static void NAME(project)(const float *elements, size_t length, uint64_t seed, double *result) {
  doubles8 sums = 0;
  size_t index = 0;
  for (; index + 64 <= length; index += 64) {
    NAME(add_signed)(&sums, elements + index, byz_mixed(seed + index / 64));
  }
  float rest[64] = {0};
  for (size_t coordinate = index; coordinate < length; coordinate++) rest[coordinate - index] = elements[coordinate];
  NAME(add_signed)(&sums, rest, byz_mixed(seed + index / 64));
  for (int lane = 0; lane < 8; lane++) result[lane] = sums[lane];
}
