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

// The upper 16 bits of `scale`, rounded up; 0 if it is too large or not a number.
INLINE uint16_t NAME(scale_code)(float scale) {
  if (!(scale <= 0x1p100f)) return 0;
  union { float value; int bits; } number = {.value = scale};
  return scale < 0x1p-100f ? byz_min_scale : (uint16_t)((number.bits + 0xFFFF) >> 16);
}

INLINE float NAME(largest_magnitude)(const NAME(part) *parts) {
  // Without the sign bit, floats compare like their bit patterns as integers, and NaNs are the largest.
  NAME(part_ints) largest = 0;
  UNROLL for (int part = 0; part < PARTS; part++) {
    largest = __builtin_elementwise_max(largest, (NAME(part_ints))parts[part] & INT_MAX);
  }
  union { int bits; float value; } number = {.bits = __builtin_reduce_max(largest)};
  return number.value;
}

// Adds the upper half of a block to its lower half, until one number is left. That order does not depend on LANES.
INLINE float NAME(block_sum)(NAME(part) *parts) {
  UNROLL for (int half = PARTS / 2; half > 0; half /= 2) {
    UNROLL for (int part = 0; part < half; part++) parts[part] += parts[part + half];
  }
  BUTTERFLY(parts[0], 8)
  BUTTERFLY(parts[0], 4)
  BUTTERFLY(parts[0], 2)
  BUTTERFLY(parts[0], 1)
  return parts[0][0];
}

// Adding 1.5 * 2^23 rounds to an integer, since floats of that size have no fraction. The lowest bits of the sum then
// hold that integer in two's complement.
INLINE NAME(part_ints) NAME(nearest)(NAME(part) numbers) { return (NAME(part_ints))(numbers + 0x1.8p23f); }

// The 8-bit integers of `elements`.
INLINE NAME(part_ints) NAME(fourth_roots)(NAME(part) elements, float scale) {
  // The floor rounds to 1, and keeps subnormal numbers, with which processors are slow, out of the roots.
  NAME(part) floor = scale * 0x1p-21f;
  NAME(part) powers = __builtin_elementwise_max(__builtin_elementwise_abs(elements), floor) * (0x1p21f / scale);
  NAME(part) roots = __builtin_elementwise_sqrt(__builtin_elementwise_sqrt(powers));
  return NAME(nearest)(elements > 0 ? roots : elements < 0 ? -roots : 0);
}

// Writes the 2-bit integers of a rotated block whose magnitudes are at most `largest`, and returns its scale.
INLINE float NAME(choose_levels)(const NAME(part) *parts, float largest, NAME(part_ints) *integers) {
  NAME(part) magnitudes[PARTS], terms[PARTS];
  // Squares of the elements themselves could overflow.
  float factor = 1 / fmaxf(largest, 0x1p-100f);
  UNROLL for (int part = 0; part < PARTS; part++) {
    magnitudes[part] = __builtin_elementwise_abs(parts[part]) * factor;
    terms[part] = magnitudes[part] * magnitudes[part];
  }
  float squares = NAME(block_sum)(terms);
  float threshold = 0.982f * sqrtf(squares / (float)byz_quantized_block);
  UNROLL for (int part = 0; part < PARTS; part++) {
    NAME(part_ints) isOuter = magnitudes[part] > threshold;
    integers[part] = (isOuter & 1) | ((parts[part] < 0) & 2);
    terms[part] = magnitudes[part] * (isOuter ? (NAME(part))byz_outer_level : (NAME(part))byz_inner_level);
  }
  return largest < 0x1p-100f ? 0 : largest * (squares / NAME(block_sum)(terms));
}

INLINE void NAME(quantize_block)(int bits, const NAME(part) *signs, const float *elements, char *block) {
  NAME(part) parts[PARTS];
  UNROLL for (int part = 0; part < PARTS; part++) {
    parts[part] = ((const NAME(part) *)elements)[part];
    if (bits < 8) parts[part] *= signs[part] / (float)byz_quantized_block;
  }
  if (bits < 8) NAME(hadamard)(parts);
  NAME(part_ints) integers[PARTS];
  float largest = NAME(largest_magnitude)(parts);
  uint16_t code = NAME(scale_code)(
    bits == 2 ? NAME(choose_levels)(parts, largest, integers) : largest / (bits == 4 ? 7 : byz_max_power)
  );
  if (code == 0) return (void)memset(block, 0, byz_block_bytes(bits));
  memcpy(block, &code, sizeof code);
  float scale = byz_block_scale(block);
  UNROLL for (int part = 0; part < PARTS; part++) {
    if (bits == 8) integers[part] = NAME(fourth_roots)(parts[part], scale);
    if (bits == 4) integers[part] = NAME(nearest)(parts[part] / scale);
  }
  UNROLL for (int part = 0; part < PARTS * bits / 8; part++) {
    NAME(part_ints) bytes = 0;
    UNROLL for (int shift = 0; shift < 8; shift += bits) {
      bytes |= (integers[part + PARTS * shift / 8] & ((1 << bits) - 1)) << shift;
    }
    ((NAME(part_bytes) *)(block + sizeof code))[part] = __builtin_convertvector(bytes, NAME(part_bytes));
  }
}

INLINE void NAME(dequantize_block)(int bits, const NAME(part) *signs, const char *block, float *result) {
  NAME(part) parts[PARTS];
  UNROLL for (int part = 0; part < PARTS * bits / 8; part++) {
    NAME(part_ints) bytes = __builtin_convertvector(((const NAME(part_bytes) *)(block + 2))[part], NAME(part_ints));
    parts[part] = __builtin_convertvector(bits == 4 ? ((bytes & 15) ^ 8) - 8 : bytes, NAME(part));
    if (bits == 4) parts[part + PARTS / 2] = __builtin_convertvector(bytes >> 4, NAME(part));
    UNROLL for (int shift = 0; bits == 2 && shift < 8; shift += 2) {
      NAME(part) level = (bytes & 1 << shift) != 0 ? (NAME(part))byz_outer_level : (NAME(part))byz_inner_level;
      parts[part + PARTS * shift / 8] = (bytes & 2 << shift) != 0 ? -level : level;
    }
  }
  if (bits < 8) NAME(hadamard)(parts);
  float scale = byz_block_scale(block);
  if (bits == 8) scale *= 0x1p-21f;
  if (bits == 2 && scale == 0x1p-100f) return (void)memset(result, 0, byz_quantized_block * sizeof(float));
  UNROLL for (int part = 0; part < PARTS; part++) {
    NAME(part) x = parts[part];
    // Adding 0 turns -0 into 0.
    x = bits == 8 ? x * x * (x * __builtin_elementwise_abs(x)) : x * signs[part] + 0;
    ((NAME(part) *)result)[part] = x * scale;
  }
}

// Calls `function` with `bits` as a constant, for which it is then compiled.
#define WITH_BITS(function, ...) \
  (bits == 8 ? function(8, __VA_ARGS__) : bits == 4 ? function(4, __VA_ARGS__) : function(2, __VA_ARGS__))

static void NAME(quantize)(int bits, uint64_t step, const float *elements, size_t length, char *blocks) {
  NAME(part) signs[PARTS];
  NAME(draw_signs)(step, signs);
  float padded[byz_quantized_block] = {0};
  for (size_t start = 0; start < length; start += byz_quantized_block, blocks += byz_block_bytes(bits)) {
    const float *source = elements + start;
    if (length - start < byz_quantized_block) source = memcpy(padded, source, (length - start) * sizeof(float));
    WITH_BITS(NAME(quantize_block), signs, source, blocks);
  }
}

static void NAME(dequantize)(int bits, uint64_t step, const char *blocks, size_t start, size_t length, float *result) {
  NAME(part) signs[PARTS];
  // Drawing them takes longer than decoding a few elements.
  if (bits < 8) NAME(draw_signs)(step, signs);
  blocks += start / byz_quantized_block * byz_block_bytes(bits);
  for (size_t skipped = start % byz_quantized_block; length > 0; skipped = 0, blocks += byz_block_bytes(bits)) {
    size_t count = length < byz_quantized_block - skipped ? length : byz_quantized_block - skipped;
    float whole[byz_quantized_block];
    float *target = count == byz_quantized_block ? result : whole;
    WITH_BITS(NAME(dequantize_block), signs, blocks, target);
    if (target == whole) memcpy(result, whole + skipped, count * sizeof(float));
    result += count;
    length -= count;
  }
}

#undef PARTNERS
#undef PARTS
