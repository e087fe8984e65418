INLINE NAME(floats) NAME(square_roots)(NAME(floats) block) {
#if __has_builtin(__builtin_elementwise_sqrt)
  return __builtin_elementwise_sqrt(block);
#else
  for (size_t lane = 0; lane < LANES; lane++) block[lane] = sqrtf(block[lane]);
  return block;
#endif
}

INLINE void NAME(moments_block)(
  const float *const *rows, size_t count, size_t start, size_t inBlock, float *means, float *deviations
) {
  NAME(floats) mean = NAME(load)(rows[0] + start, inBlock);
  for (size_t row = 1; row < count; row++) mean += NAME(load)(rows[row] + start, inBlock);
  mean *= 1 / (float)count;
  NAME(store)(mean, means + start, inBlock);
  if (deviations == NULL) return;
  NAME(floats) squares = {0};
  for (size_t row = 0; row < count; row++) {
    NAME(floats) difference = NAME(load)(rows[row] + start, inBlock) - mean;
    squares += difference * difference;
  }
  squares /= (float)(count > 1 ? count - 1 : 1);
  NAME(store)(NAME(square_roots)(squares), deviations + start, inBlock);
}

static void NAME(moments)(const float *const *rows, size_t count, size_t length, float *means, float *deviations) {
  size_t start = 0;
  for (; start + LANES <= length; start += LANES) NAME(moments_block)(rows, count, start, LANES, means, deviations);
  if (start < length) NAME(moments_block)(rows, count, start, length - start, means, deviations);
}
