// All kernels for one instruction set: NAME(name) adds its suffix, and LANES is the number of floats
// in a register.

#include "Combination.h"
#include "Distances.h"
#include "Finite.h"
#include "Mean.h"
#include "Median.h"
#include "MedianByNetwork.h"
#include "Moments.h"
#include "Momentum.h"
#include "Norm.h"
#include "Projection.h"
#include "Quantization.h"
#include "SortedFold.h"
// Guard.h comes last, since it uses `sort_block` of SortedFold.h.
#include "Guard.h"
