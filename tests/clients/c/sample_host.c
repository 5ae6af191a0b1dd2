// Runs the main function of a sample that is compiled as a shared object: sample_host FILE
//
// This program exports the C interface, so a sample needs to know nothing of how Bazel links it.

#include <dlfcn.h>
#include <stdio.h>

#include "rasputin.h"

int main(int argc, char** argv) {
  if (argc != 2) {
    // This call also makes the linker take the interface out of its archive.
    fprintf(stderr, "usage: sample_host FILE, for librasputin %s\n", rasputin_version());
    return 2;
  }
  void* sample = dlopen(argv[1], RTLD_NOW);
  void* entry = sample == NULL ? NULL : dlsym(sample, "main");
  if (entry == NULL) {
    fprintf(stderr, "sample_host: %s\n", dlerror());
    return 2;
  }
  return ((int (*)(int, char**))entry)(1, argv + 1);
}
