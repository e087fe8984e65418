// CZlib is zlib. ByzModels reads compressed data sets with it, and ByzRunStore computes the checksums of model files.

#include <zlib.h>
