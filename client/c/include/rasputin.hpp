// The C++ interface of Rasputin's client library. It needs C++17, and links with -lrasputin.
//
// It lies over the C interface, whose headers describe each call and option in full. So it needs
// neither protobuf nor Abseil. It reports errors in a Result, and also works without exceptions.

#ifndef RASPUTIN_CLIENT_C_INCLUDE_RASPUTIN_HPP_
#define RASPUTIN_CLIENT_C_INCLUDE_RASPUTIN_HPP_

#include "rasputin.h"
#include "rasputin/client.hpp"

#endif  // RASPUTIN_CLIENT_C_INCLUDE_RASPUTIN_HPP_
