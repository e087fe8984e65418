// A block is PARTS vectors of LANES elements. Data from a peer may be at any address.
#define PARTS (byz_quantized_block / LANES)
typedef float NAME(part) __attribute__((ext_vector_type(LANES), aligned(4)));
typedef int NAME(part_ints) __attribute__((ext_vector_type(LANES)));
typedef signed char NAME(part_bytes) __attribute__((ext_vector_type(LANES), aligned(1)));

// The indices of all lanes, each with the bit `d` inverted.
#define PARTNERS_4(d) 0 ^ d, 1 ^ d, 2 ^ d, 3 ^ d
#define PARTNERS_8(d) PARTNERS_4(d), PARTNERS_4(4 ^ d)
#define PARTNERS_16(d) PARTNERS_8(d), PARTNERS_8(8 ^ d)
#if LANES == 4
#define PARTNERS PARTNERS_4
#elif LANES == 8
#define PARTNERS PARTNERS_8
#else
#define PARTNERS PARTNERS_16
#endif

// Replaces the lanes a and b at the distance `d` by a + b and a - b.
#define BUTTERFLY(x, d) \
  if (d < LANES) { \
    NAME(part) sign = ((NAME(part_ints)){PARTNERS(0)} & d) != 0 ? (NAME(part))-1 : (NAME(part))1; \
    x = __builtin_shufflevector(x, x, PARTNERS(d % LANES)) + sign * x; \
  }

INLINE void NAME(hadamard)(NAME(part) *parts) {
  // A product with 1 or -1 is exact, so fusing it changes no bit.
#pragma clang fp contract(fast)
  UNROLL for (int part = 0; part < PARTS; part++) {
    BUTTERFLY(parts[part], 1)
    BUTTERFLY(parts[part], 2)
    BUTTERFLY(parts[part], 4)
    BUTTERFLY(parts[part], 8)
  }
  UNROLL for (int distance = 1; distance < PARTS; distance *= 2) {
    UNROLL for (int part = 0; part < PARTS; part++) {
      if (part & distance) continue;
      NAME(part) low = parts[part], high = parts[part + distance];
      parts[part] = low + high;
      parts[part + distance] = low - high;
    }
  }
}

INLINE void NAME(draw_signs)(uint64_t step, NAME(part) *signs) {
  UNROLL for (int part = 0; part < PARTS; part++) {
    int bits = (int)(byz_mixed(2 * step + (uint64_t)(part * LANES / 64)) >> (part * LANES % 64) & 0xFFFF);
    signs[part] = ((NAME(part_ints))bits >> (NAME(part_ints)){PARTNERS(0)} & 1) != 0 ? (NAME(part))-1 : (NAME(part))1;
  }
}

// The upper 16 bits of the scale with which no element exceeds `limit`; 0 if there is no valid one.
INLINE uint16_t NAME(choose_scale)(const NAME(part) *parts, float limit) {
  // Without the sign bit, floats compare like their bit patterns as integers, and NaNs are the largest.
  NAME(part_ints) largest = 0;
  UNROLL for (int part = 0; part < PARTS; part++) {
    largest = __builtin_elementwise_max(largest, (NAME(part_ints))parts[part] & INT_MAX);
  }
  union { int bits; float value; } scale = {.bits = __builtin_reduce_max(largest)};
  scale.value /= limit;
  if (!(scale.value <= 0x1p100f)) return 0;
  return scale.value < 0x1p-100f ? byz_min_scale : (uint16_t)((scale.bits + 0xFFFF) >> 16);
}

INLINE void NAME(quantize_block)(int bits, const NAME(part) *signs, const float *elements, char *block) {
  NAME(part) parts[PARTS];
  UNROLL for (int part = 0; part < PARTS; part++) {
    parts[part] = ((const NAME(part) *)elements)[part];
    if (bits == 4) parts[part] *= signs[part] / (float)byz_quantized_block;
  }
  if (bits == 4) NAME(hadamard)(parts);
  uint16_t code = NAME(choose_scale)(parts, bits == 4 ? 7 : 127);
  if (code == 0) return (void)memset(block, 0, byz_block_bytes(bits));
  memcpy(block, &code, sizeof code);
  float scale = byz_block_scale(block);
  // Adding 1.5 * 2^23 rounds to an integer, since floats of that size have no fraction. The lowest bits of the sum then
  // hold that integer in two's complement.
  NAME(part_ints) integers[PARTS];
  UNROLL for (int part = 0; part < PARTS; part++) integers[part] = (NAME(part_ints))(parts[part] / scale + 0x1.8p23f);
  UNROLL for (int part = 0; part < PARTS * bits / 8; part++) {
    if (bits == 4) integers[part] = (integers[part] & 15) | (integers[part + PARTS / 2] & 15) << 4;
    ((NAME(part_bytes) *)(block + sizeof code))[part] = __builtin_convertvector(integers[part], NAME(part_bytes));
  }
}

INLINE void NAME(dequantize_block)(int bits, const NAME(part) *signs, const char *block, float *result) {
  NAME(part) parts[PARTS];
  UNROLL for (int part = 0; part < PARTS * bits / 8; part++) {
    NAME(part_ints) bytes = __builtin_convertvector(((const NAME(part_bytes) *)(block + 2))[part], NAME(part_ints));
    parts[part] = __builtin_convertvector(bits == 4 ? ((bytes & 15) ^ 8) - 8 : bytes, NAME(part));
    if (bits == 4) parts[part + PARTS / 2] = __builtin_convertvector(bytes >> 4, NAME(part));
  }
  if (bits == 4) NAME(hadamard)(parts);
  float scale = byz_block_scale(block);
  UNROLL for (int part = 0; part < PARTS; part++) {
    // Adding 0 turns -0 into 0.
    ((NAME(part) *)result)[part] = (bits == 4 ? parts[part] * signs[part] + 0 : parts[part]) * scale;
  }
}

static void NAME(quantize)(int bits, uint64_t step, const float *elements, size_t length, char *blocks) {
  NAME(part) signs[PARTS];
  NAME(draw_signs)(step, signs);
  float padded[byz_quantized_block] = {0};
  for (size_t start = 0; start < length; start += byz_quantized_block, blocks += byz_block_bytes(bits)) {
    const float *source = elements + start;
    if (length - start < byz_quantized_block) source = memcpy(padded, source, (length - start) * sizeof(float));
    bits == 4 ? NAME(quantize_block)(4, signs, source, blocks) : NAME(quantize_block)(8, signs, source, blocks);
  }
}

static void NAME(dequantize)(int bits, uint64_t step, const char *blocks, size_t start, size_t length, float *result) {
  NAME(part) signs[PARTS];
  NAME(draw_signs)(step, signs);
  blocks += start / byz_quantized_block * byz_block_bytes(bits);
  for (size_t skipped = start % byz_quantized_block; length > 0; skipped = 0, blocks += byz_block_bytes(bits)) {
    size_t count = length < byz_quantized_block - skipped ? length : byz_quantized_block - skipped;
    float whole[byz_quantized_block];
    float *target = count == byz_quantized_block ? result : whole;
    bits == 4 ? NAME(dequantize_block)(4, signs, blocks, target) : NAME(dequantize_block)(8, signs, blocks, target);
    if (target == whole) memcpy(result, whole + skipped, count * sizeof(float));
    result += count;
    length -= count;
  }
}

#undef PARTNERS
#undef PARTS
