// Implements CKernels.h one element at a time.

static double naive_pair_sum(enum byz_pair_term term, const float *left, const float *right, size_t length) {
  double total = 0;
  for (size_t start = 0; start < length; start += byz_distance_block) {
    double sums[8] = {0};
    for (size_t index = start; index < length && index < start + byz_distance_block; index++) {
      double difference = (double)left[index] - (double)right[index];
      sums[index % 8] += term == byz_pair_term_square ? difference * difference : (double)left[index] * right[index];
    }
    for (int lane = 0; lane < 4; lane++) sums[lane] += sums[lane + 4];
    total += (sums[0] + sums[2]) + (sums[1] + sums[3]);
  }
  return total;
}

static double naive_combined(const float *const *rows, const double *weights, size_t count, size_t index) {
  if (weights == NULL) return 0;
  double sum = weights[0] * (double)rows[0][index];
  for (size_t row = 1; row < count; row++) sum += weights[row] * (double)rows[row][index];
  return sum;
}

static double naive_squared_distance_to_combination(
  const float *const *rows, const double *weights, size_t count, size_t length, size_t row
) {
  double total = 0;
  for (size_t start = 0; start < length; start += byz_distance_block) {
    double sums[16] = {0};
    for (size_t index = start; index < length && index < start + byz_distance_block; index++) {
      double difference = (double)rows[row][index] - naive_combined(rows, weights, count, index);
      sums[index % 16] += difference * difference;
    }
    for (int lane = 0; lane < 8; lane++) sums[lane] += sums[lane + 8];
    for (int lane = 0; lane < 4; lane++) sums[lane] += sums[lane + 4];
    total += (sums[0] + sums[2]) + (sums[1] + sums[3]);
  }
  return total;
}

static double naive_square(struct byz_sum sum, size_t index) {
  float value = sum.first[index];
  if (sum.second != NULL) value += sum.factor * sum.second[index];
  double wide = value;
  if (sum.subtracted != NULL) wide -= (double)sum.subtracted[index];
  return wide * wide;
}

static double naive_squared_norm(struct byz_sum sum, size_t length) {
  size_t whole = length / 16 * 16;
  double sums[16] = {0};
  for (size_t index = 0; index < whole; index++) sums[index % 16] += naive_square(sum, index);
  for (int lane = 0; lane < 8; lane++) sums[lane] += sums[lane + 8];
  for (int lane = 0; lane < 4; lane++) sums[lane] += sums[lane + 4];
  double total = ((sums[0] + sums[1]) + sums[2]) + sums[3];
  for (size_t index = whole; index < length; index++) total += naive_square(sum, index);
  return total;
}

static void naive_projection(const float *elements, size_t length, uint64_t seed, double *result) {
  for (int lane = 0; lane < 8; lane++) result[lane] = 0;
  for (size_t index = 0; index < length; index++) {
    uint64_t bits = seed + index / 64 + 0x9E3779B97F4A7C15;
    bits = (bits ^ bits >> 30) * 0xBF58476D1CE4E5B9;
    bits = (bits ^ bits >> 27) * 0x94D049BB133111EB;
    bits ^= bits >> 31;
    result[index % 8] += bits >> index % 64 & 1 ? -(double)elements[index] : (double)elements[index];
  }
}

static float naive_momentum(struct byz_momentum_update update, size_t index) {
  float gradient = update.gradient[index];
  if (update.parameters != NULL) gradient += update.decay * update.parameters[index];
  float momentum = update.added * (update.scale * gradient);
  if (update.momentum != NULL) momentum = update.kept * update.momentum[index] + momentum;
  return momentum;
}

static int naive_sign(uint64_t step, int index) {
  uint64_t number = 2 * step + (uint64_t)index / 64 + 0x9E3779B97F4A7C15;
  number = (number ^ (number >> 30)) * 0xBF58476D1CE4E5B9;
  number = (number ^ (number >> 27)) * 0x94D049BB133111EB;
  return (number ^ (number >> 31)) >> index % 64 & 1 ? -1 : 1;
}

// Adds the upper half of 128 `terms` to the lower half, until one is left.
static float naive_block_sum(float *terms) {
  for (int half = 64; half > 0; half /= 2) {
    for (int index = 0; index < half; index++) terms[index] += terms[index + half];
  }
  return terms[0];
}

// Writes the 2-bit integers of the rotated `values`, and returns their scale.
static float naive_levels(const float *values, float largest, int *integers) {
  float magnitudes[128], terms[128];
  for (int index = 0; index < 128; index++) {
    magnitudes[index] = fabsf(values[index]) * (1 / fmaxf(largest, 0x1p-100f));
    terms[index] = magnitudes[index] * magnitudes[index];
  }
  float squares = naive_block_sum(terms);
  for (int index = 0; index < 128; index++) {
    bool is_outer = magnitudes[index] > 0.982f * sqrtf(squares / 128);
    integers[index] = is_outer + 2 * (values[index] < 0);
    terms[index] = magnitudes[index] * (is_outer ? 10 : 3);
  }
  return largest < 0x1p-100f ? 0 : largest * (squares / naive_block_sum(terms));
}

// Writes the block of the first 128 of `length` elements into zeros.
static void naive_quantize(int bits, uint64_t step, const float *elements, size_t length, unsigned char *block) {
  float values[128], largest = 0;
  int integers[128];
  for (int index = 0; index < 128; index++) {
    values[index] = (size_t)index < length ? elements[index] : 0;
    if (bits < 8) values[index] /= (float)(128 * naive_sign(step, index));
  }
  for (int distance = 1; bits < 8 && distance < 128; distance *= 2) {
    for (int index = 0; index < 128; index++) {
      if (index & distance) continue;
      float low = values[index], high = values[index + distance];
      values[index] = low + high;
      values[index + distance] = low - high;
    }
  }
  for (int index = 0; index < 128; index++) largest = fmaxf(largest, fabsf(values[index]));
  float wanted = bits == 2 ? naive_levels(values, largest, integers) : largest / (bits == 4 ? 7 : 124.05f);
  uint16_t code = byz_min_scale;
  while (byz_block_scale(&code) < wanted) code++;
  if (code > byz_max_scale) return;
  memcpy(block, &code, sizeof code);
  float scale = byz_block_scale(&code);
  for (int index = 0; index < 128; index++) {
    float value = values[index];
    if (bits == 4) integers[index] = (int)rintf(value / scale);
    if (bits == 8) {
      float root = fmaxf(1, rintf(sqrtf(sqrtf(fabsf(value) * (0x1p21f / scale)))));
      integers[index] = value == 0 ? 0 : (int)copysignf(root, value);
    }
    int shift = index / (16 * bits) * bits;
    block[2 + index % (16 * bits)] |= (unsigned char)((integers[index] & ((1 << bits) - 1)) << shift);
  }
}

static float naive_dequantize(int bits, uint64_t step, const unsigned char *block, int index) {
  float scale = byz_block_scale(block);
  if (bits == 8) {
    int integer = (signed char)block[2 + index];
    return (float)(integer * integer * integer * abs(integer)) * (scale / 0x1p21f);
  }
  if (bits == 2 && scale == 0x1p-100f) return 0;
  const int levels[] = {3, 10, -3, -10};
  int sum = 0;
  for (int other = 0; other < 128; other++) {
    int integer = block[2 + other % (16 * bits)] >> other / (16 * bits) * bits & ((1 << bits) - 1);
    int level = bits == 2 ? levels[integer] : integer < 8 ? integer : integer - 16;
    sum += level * (__builtin_parity((unsigned)(index & other)) ? -1 : 1);
  }
  return (float)(sum * naive_sign(step, index)) * scale;
}

// Sorts one coordinate of all rows, -0 before +0.
static void naive_sort(const float *const *rows, size_t count, size_t index, double *sorted) {
  for (size_t row = 0; row < count; row++) {
    double value = rows[row][index];
    size_t position = row;
    for (; position > 0; position--) {
      double before = sorted[position - 1];
      if (before < value || (before == value && signbit(before) >= signbit(value))) break;
      sorted[position] = before;
    }
    sorted[position] = value;
  }
}

static double naive_mean(const double *values, size_t count) {
  double sum = 0;
  for (size_t index = 0; index < count; index++) sum += values[index];
  return sum / (double)count;
}

static float naive_median(const double *sorted, size_t count) {
  return (float)((sorted[(count - 1) / 2] + sorted[count / 2]) / 2);
}

static float naive_fold(enum byz_fold fold, size_t dropped, const double *sorted, size_t count) {
  double middle = fold == byz_fold_around_median ? (sorted[(count - 1) / 2] + sorted[count / 2]) / 2
                                                 : naive_mean(sorted + dropped, count - 2 * dropped);
  if (fold == byz_fold_middle) return (float)middle;
  // The value furthest from the middle is the first or the last one. It is dropped until the right number is left.
  size_t kept = count;
  for (; kept > count - dropped; kept--) {
    if (middle - sorted[0] > sorted[kept - 1] - middle) sorted++;
  }
  return (float)naive_mean(sorted, kept);
}
