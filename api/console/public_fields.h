// Lists the fields that the console shows to callers who must not see keys.
//
// A field that is not listed is hidden, and so is every field that the API gains later. A listed
// field must hold no key, no name of a collection or user, no address of a client, and no text that
// a client has chosen. The function is thread-safe.

#ifndef RASPUTIN_API_CONSOLE_PUBLIC_FIELDS_H_
#define RASPUTIN_API_CONSOLE_PUBLIC_FIELDS_H_

#include "google/protobuf/descriptor.h"

namespace rasputin::api {

bool IsPublicField(const google::protobuf::FieldDescriptor& field);

}  // namespace rasputin::api

#endif  // RASPUTIN_API_CONSOLE_PUBLIC_FIELDS_H_
