// Fills every field of a message, so that a test also covers the fields that the API gains later.
//
// Each string and each bytes field holds its own full name. The function is pure.

#ifndef RASPUTIN_API_CONSOLE_TESTING_FULL_MESSAGE_H_
#define RASPUTIN_API_CONSOLE_TESTING_FULL_MESSAGE_H_

#include <cstdint>
#include <string>

#include "google/protobuf/descriptor.h"
#include "google/protobuf/message.h"

namespace rasputin::api {

// A repeated field gets one more element.
inline void FillEveryField(google::protobuf::Message* message) {
  using google::protobuf::FieldDescriptor;
  using google::protobuf::Reflection;
  const Reflection& into = *message->GetReflection();
  for (int i = 0; i < message->GetDescriptor()->field_count(); ++i) {
    const FieldDescriptor* field = message->GetDescriptor()->field(i);
    const auto put = [&](auto set, auto add, auto value) {
      (into.*(field->is_repeated() ? add : set))(message, field, value);
    };
    switch (field->cpp_type()) {
      case FieldDescriptor::CPPTYPE_INT32:
        put(&Reflection::SetInt32, &Reflection::AddInt32, -250000000);
        break;
      case FieldDescriptor::CPPTYPE_UINT32:
        put(&Reflection::SetUInt32, &Reflection::AddUInt32, UINT32_MAX);
        break;
      case FieldDescriptor::CPPTYPE_INT64:
        put(&Reflection::SetInt64, &Reflection::AddInt64, int64_t{-7});
        break;
      case FieldDescriptor::CPPTYPE_UINT64:
        put(&Reflection::SetUInt64, &Reflection::AddUInt64, UINT64_MAX);
        break;
      case FieldDescriptor::CPPTYPE_FLOAT:
        put(&Reflection::SetFloat, &Reflection::AddFloat, 0.5f);
        break;
      case FieldDescriptor::CPPTYPE_DOUBLE:
        put(&Reflection::SetDouble, &Reflection::AddDouble, 1000.0 / 3);
        break;
      case FieldDescriptor::CPPTYPE_BOOL:
        put(&Reflection::SetBool, &Reflection::AddBool, true);
        break;
      case FieldDescriptor::CPPTYPE_ENUM:
        put(&Reflection::SetEnumValue, &Reflection::AddEnumValue, 1);
        break;
      case FieldDescriptor::CPPTYPE_STRING:
        if (field->is_repeated()) {
          into.AddString(message, field, std::string(field->full_name()));
        } else {
          into.SetString(message, field, std::string(field->full_name()));
        }
        break;
      case FieldDescriptor::CPPTYPE_MESSAGE:
        FillEveryField(field->is_repeated() ? into.AddMessage(message, field)
                                            : into.MutableMessage(message, field));
        break;
    }
  }
}

template <typename MessageType>
MessageType FullMessage() {
  MessageType message;
  FillEveryField(&message);
  return message;
}

}  // namespace rasputin::api

#endif  // RASPUTIN_API_CONSOLE_TESTING_FULL_MESSAGE_H_
