// See xml.h.

#include "client/cli/storage/s3/xml.h"

#include <expat.h>

#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "absl/strings/strip.h"

namespace rasputin::client::storage {
namespace {

constexpr size_t kDocumentBytesMax = size_t{8} << 20;
constexpr size_t kDepthMax = 16;
constexpr size_t kElementsMax = 200'000;

struct XmlReading {
  XML_Parser parser = nullptr;
  std::vector<XmlElement> open{1};  // The first one gets the root as its child.
  size_t elements = 0;
};

void OpenElement(void* state, const char* name, const char** /*attributes*/) {
  auto* reading = static_cast<XmlReading*>(state);
  reading->open.emplace_back().name = name;
  if (reading->open.size() > kDepthMax || ++reading->elements > kElementsMax) {
    XML_StopParser(reading->parser, XML_FALSE);
  }
}

void CloseElement(void* state, const char* /*name*/) {
  std::vector<XmlElement>& open = static_cast<XmlReading*>(state)->open;
  open[open.size() - 2].children.push_back(std::move(open.back()));
  open.pop_back();
}

void AddText(void* state, const char* text, int bytes) {
  static_cast<XmlReading*>(state)->open.back().text.append(text, static_cast<size_t>(bytes));
}

// A document type could define entities that expand beyond any bound.
void RefuseDocumentType(void* state, const char*, const char*, const char*, int) {
  XML_StopParser(static_cast<XmlReading*>(state)->parser, XML_FALSE);
}

}  // namespace

const XmlElement& XmlElement::operator[](absl::string_view child_name) const {
  for (const XmlElement& child : children) {
    if (child.name == child_name) return child;
  }
  static const auto* const none = new XmlElement();
  return *none;
}

XmlElement ParseXml(absl::string_view document) {
  // S3 sends spaces to keep the connection of a slow request open.
  document = absl::StripLeadingAsciiWhitespace(document);
  if (document.empty() || document.size() > kDocumentBytesMax) return {};
  XmlReading reading;
  reading.parser = XML_ParserCreate(nullptr);
  XML_SetUserData(reading.parser, &reading);
  XML_SetElementHandler(reading.parser, OpenElement, CloseElement);
  XML_SetCharacterDataHandler(reading.parser, AddText);
  XML_SetStartDoctypeDeclHandler(reading.parser, RefuseDocumentType);
  const XML_Status status =
      XML_Parse(reading.parser, document.data(), static_cast<int>(document.size()), XML_TRUE);
  XML_ParserFree(reading.parser);
  if (status != XML_STATUS_OK) return {};
  return std::move(reading.open.front().children.front());
}

std::string DescribeError(int http_status, const XmlElement& error) {
  std::string text = absl::StrCat(http_status);
  if (!error["Code"].text.empty()) absl::StrAppend(&text, " ", error["Code"].text.substr(0, 80));
  const absl::string_view message = absl::StripSuffix(error["Message"].text, ".");
  if (!message.empty()) absl::StrAppend(&text, " (", message.substr(0, 400), ")");
  return absl::StrReplaceAll(absl::CHexEscape(text), {{"\\'", "'"}, {"\\\"", "\""}});
}

}  // namespace rasputin::client::storage
