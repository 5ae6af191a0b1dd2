// See option_merge.h.

#include "server/front/services/admin/option_merge.h"

#include <vector>

#include "absl/strings/str_cat.h"
#include "google/protobuf/io/coded_stream.h"
#include "google/protobuf/io/zero_copy_stream_impl_lite.h"
#include "google/protobuf/util/message_differencer.h"

namespace rasputin::server {
namespace {

// Moves the changed fields from `wanted` to `stored`.
absl::Status MoveChangedOptions(const google::protobuf::Message& read,
                                google::protobuf::Message* wanted,
                                google::protobuf::Message* stored) {
  const google::protobuf::Reflection& access = *read.GetReflection();
  for (int i = 0; i < read.GetDescriptor()->field_count(); ++i) {
    const google::protobuf::FieldDescriptor* field = read.GetDescriptor()->field(i);
    const std::vector<const google::protobuf::FieldDescriptor*> only = {field};
    const auto same = [&](const google::protobuf::Message& a, const google::protobuf::Message& b) {
      return google::protobuf::util::MessageDifferencer().CompareWithFields(a, b, only, only);
    };
    if (same(read, *wanted) || same(*stored, *wanted)) continue;
    if (same(read, *stored)) {
      access.SwapFields(wanted, stored, only);
    } else if (field->message_type() != nullptr && !field->is_repeated()) {
      absl::Status moved =
          MoveChangedOptions(access.GetMessage(read, field), access.MutableMessage(wanted, field),
                             access.MutableMessage(stored, field));
      if (!moved.ok()) return moved;
    } else {
      return absl::FailedPreconditionError(
          absl::StrCat("another update has changed ", field->name(),
                       " at the same time: look at the collection, and repeat your update if you "
                       "still want it"));
    }
  }
  return absl::OkStatus();
}

}  // namespace

std::string BasisOf(const type::v1::Collection& collection) {
  type::v1::Collection read;
  read.set_id(collection.id());
  *read.mutable_options() = collection.options();
  std::string basis;
  {
    google::protobuf::io::StringOutputStream stream(&basis);
    google::protobuf::io::CodedOutputStream coded(&stream);
    coded.SetSerializationDeterministic(true);
    static_cast<void>(read.SerializeToCodedStream(&coded));  // A string takes all of it.
  }
  return basis;
}

absl::StatusOr<type::v1::CollectionOptions> MergeOptions(const std::string& basis,
                                                         type::v1::CollectionOptions wanted,
                                                         const type::v1::Collection& present) {
  type::v1::Collection read;
  if (!read.ParseFromString(basis) || read.id() == 0)
    return absl::InvalidArgumentError("the basis is malformed: pass that of GetCollection");
  if (read.id() != present.id()) {
    return absl::FailedPreconditionError(
        "the name belongs to another collection than the one that was read: look at it, and repeat "
        "your update if you still want it");
  }
  type::v1::CollectionOptions merged = present.options();
  const absl::Status moved = MoveChangedOptions(read.options(), &wanted, &merged);
  if (!moved.ok()) return moved;
  return merged;
}

bool AreSameOptions(const type::v1::CollectionOptions& a, const type::v1::CollectionOptions& b) {
  return google::protobuf::util::MessageDifferencer::Equivalent(a, b);
}

}  // namespace rasputin::server
