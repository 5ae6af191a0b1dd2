// Builds the HTML of status_page.h.

#include "server/status/health/status_page.h"

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "absl/strings/str_replace.h"
#include "absl/strings/string_view.h"

namespace rasputin::server {
namespace {

std::string EscapeHtml(absl::string_view text) {
  return absl::StrReplaceAll(text,
                             {{"<", "&lt;"}, {">", "&gt;"}, {"&", "&amp;"}, {"\"", "&quot;"}});
}

std::string RenderRows(const std::vector<range::ReplicaStatus>& replicas) {
  std::string rows;
  for (const range::ReplicaStatus& replica : replicas) {
    absl::StrAppendFormat(&rows, "<tr><td>%d<td>%d<td>%d<td>%s<td>%d<td>%d<td>%d<td>%d</tr>\n",
                          replica.descriptor.range_id(), replica.descriptor.generation(),
                          replica.leader_store.value(), replica.serving ? "serving" : "",
                          replica.term.value(), replica.last.value(), replica.committed.value(),
                          replica.applied.value());
  }
  return rows;
}

}  // namespace

api::HttpResponse RenderStatusPage(const NodeStatus& status) {
  if (!status.replicas.has_value()) {
    return {503, "text/plain; charset=utf-8", "the store is busy: load this page again\n"};
  }
  std::string page =
      "<!doctype html><html lang=\"en\"><meta charset=\"utf-8\"><title>Rasputin</title>\n"
      "<h1>Rasputin node</h1>\n";
  absl::StrAppend(&page, "<p>Peers: ", EscapeHtml(status.peer_address),
                  ", clients: ", EscapeHtml(status.client_address), ".</p>\n");
  if (!status.out_of_service.empty() || !status.manifest.has_value()) {
    absl::StrAppend(&page, "<p>Not in service: ", EscapeHtml(status.out_of_service), ".</p>\n");
  } else {
    absl::StrAppend(&page, "<p>Store ", status.manifest->store_id(), " of cluster ",
                    status.manifest->cluster_id(), ".</p>\n<table border=\"1\"><tr><th>range",
                    "<th>generation<th>leader store<th>this replica<th>term<th>last index",
                    "<th>committed<th>applied</tr>\n", RenderRows(*status.replicas), "</table>\n");
  }
  absl::StrAppend(&page,
                  "<p><a href=\"./\">console</a> <a href=\"metrics\">metrics</a></p></html>\n");
  return {200, "text/html; charset=utf-8", page};
}

}  // namespace rasputin::server
