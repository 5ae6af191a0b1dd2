// Reads the small documents of XML with which S3 answers, using Expat.
//
// Attributes are dropped. Size, depth and the number of elements are bounded.

#ifndef RASPUTIN_CLIENT_CLI_STORAGE_S3_XML_H_
#define RASPUTIN_CLIENT_CLI_STORAGE_S3_XML_H_

#include <string>
#include <vector>

#include "absl/strings/string_view.h"

namespace rasputin::client::storage {

struct XmlElement {
  // Returns the first child of that name, or an empty element.
  const XmlElement& operator[](absl::string_view child_name) const;

  std::string name;
  std::string text;
  std::vector<XmlElement> children;
};

// Returns the root, or an empty element if the document is malformed or too large.
XmlElement ParseXml(absl::string_view document);

// Describes an element with Code and Message in one short line that is safe for a terminal.
std::string DescribeError(int http_status, const XmlElement& error);

}  // namespace rasputin::client::storage

#endif  // RASPUTIN_CLIENT_CLI_STORAGE_S3_XML_H_
