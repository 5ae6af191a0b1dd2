// Keeps the released include path "client/attempt_judge.h" working.
//
// It declares nothing itself. Code in this repository includes the header below instead.

#ifndef RASPUTIN_CLIENT_COMPAT_ATTEMPT_JUDGE_H_
#define RASPUTIN_CLIENT_COMPAT_ATTEMPT_JUDGE_H_

#include "client/internal/attempt_judge.h"

#endif  // RASPUTIN_CLIENT_COMPAT_ATTEMPT_JUDGE_H_
