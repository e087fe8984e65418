// CDNNL is oneDNN. ByzModels multiplies the matrices of the built-in networks with it.

#include <dnnl.h>

// Of OpenMP, on which oneDNN runs. Its own header belongs to one compiler, and is not where others find it.
void omp_set_num_threads(int count);
