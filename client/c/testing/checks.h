// Gives the unit tests their checks, and clients that no node answers.
//
// A check that fails ends the program.

#ifndef RASPUTIN_CLIENT_C_TESTING_CHECKS_H_
#define RASPUTIN_CLIENT_C_TESTING_CHECKS_H_

#include <rasputin.h>

#ifdef __cplusplus
extern "C" {
#endif

#define CHECK(condition) check((condition), #condition, __FILE__, __LINE__)
// Frees the error. A code of 0 expects none.
#define CHECK_CODE(code, error) check_code((code), (error), __FILE__, __LINE__)
#define CHECK_OK(error) CHECK_CODE(0, error)
#define CHECK_REFUSED(error) CHECK_CODE(RASPUTIN_CODE_INVALID_ARGUMENT, error)

void check(bool holds, const char* text, const char* file, int line);
void check_code(int code, rasputin_error* error, const char* file, int line);

// Returns the address of a port on the loopback that this process holds, and that refuses
// connections.
const char* dead_endpoint(void);
// Returns a client of that port.
rasputin_client* new_client(int64_t timeout_ms);

#ifdef __cplusplus
}
#endif

#endif  // RASPUTIN_CLIENT_C_TESTING_CHECKS_H_
