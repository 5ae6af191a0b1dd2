// An answer of the API server.
//
// It is whole, whatever its code. It is a plain value.

#ifndef RASPUTIN_CLIENT_CLI_KUBERNETES_HTTP_ANSWER_H_
#define RASPUTIN_CLIENT_CLI_KUBERNETES_HTTP_ANSWER_H_

#include <string>

namespace rasputin::client::kubernetes {

struct HttpAnswer {
  int code = 0;
  std::string body;
};

}  // namespace rasputin::client::kubernetes

#endif  // RASPUTIN_CLIENT_CLI_KUBERNETES_HTTP_ANSWER_H_
