// Headers that did not declare rasputin::log in a release must leave that name to the logarithm.

#include <cmath>

#include "client/admin.h"
#include "client/client.h"
#include "client/pipeline.h"
#include "client/transaction.h"

using namespace rasputin;

double NaturalLogarithm(double x) { return log(x); }
