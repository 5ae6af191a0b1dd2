// Puts, gets and removes several objects, and with --recursive whole folders.
//
// docs/guide/objects.md has the rules. Each function returns its exit code. `request` has what all
// objects share, and no name. This many transfers as `parallel` says run side by side.

#ifndef RASPUTIN_CLIENT_CLI_COMMANDS_COLLECTIONS_OBJECT_TREES_H_
#define RASPUTIN_CLIENT_CLI_COMMANDS_COLLECTIONS_OBJECT_TREES_H_

#include <cstddef>
#include <string>
#include <vector>

#include "client/cli/context/context.h"
#include "client/objects.h"
#include "rasputin/object/v1/object.pb.h"

namespace rasputin::client {

struct TreeOperands {
  std::vector<std::string> sources;
  std::string target;  // It is a folder. A removal has none.
  size_t parallel = 1;
};

int PutTree(const Context& context, const object::v1::PutRequest& request,
            const TreeOperands& operands);
int GetTree(const Context& context, const object::v1::GetRequest& request,
            const TreeOperands& operands);
int RemoveTree(const Context& context, const object::v1::DeleteRequest& request,
               const TreeOperands& operands);

// Returns the sentence for a name that no object has. It tells if a folder has that name.
std::string NoSuchObject(const Context& context, const std::string& name, Objects* objects);

}  // namespace rasputin::client

#endif  // RASPUTIN_CLIENT_CLI_COMMANDS_COLLECTIONS_OBJECT_TREES_H_
