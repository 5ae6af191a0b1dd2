// The parts of the table of commands, by topic, and the flags that several topics share.
//
// Only the sources of command_table.h include this file. It holds data only.

#ifndef RASPUTIN_CLIENT_CLI_SYNTAX_COMMAND_TOPICS_H_
#define RASPUTIN_CLIENT_CLI_SYNTAX_COMMAND_TOPICS_H_

#include <vector>

#include "client/cli/syntax/command_line.h"

namespace rasputin::client {

inline const FlagRow kCollection = {"collection", "NAME", "default",
                                    "Collection that holds the keys."};
inline const FlagRow kHex = {"hex", "", "",
                             "Keys and values are given, and shown in tables, in hexadecimal."};
inline const FlagRow kIdempotencyKey = {
    "idempotency-key", "TEXT", "",
    "Your own name for this write. For 24 hours, a repeat with it changes nothing and shows the "
    "first answer."};
inline const FlagRow kYes = {"yes", "", "",
                             "Goes on without asking. Without a terminal, it is needed."};
inline const FlagRow kAll = {"all", "", "", "Lets the operand '' stand for everything."};
inline const FlagRow kAt = {
    "at", "VERSION", "",
    "Reads the state at a version, or at a time like 2026-03-01T12:00:00Z, 2026-03-01 or -5m."};
inline const FlagRow kStale = {"stale", "TIME", "",
                               "Lets any replica answer from a state at most this old."};
inline const FlagRow kAtLeast = {
    "at-least", "VERSION", "",
    "Waits until a write that was answered early with this version is decided."};

// These are in command_table_key.cc.
std::vector<CommandRow> KvCommands();
std::vector<CommandRow> BulkCommands();
std::vector<CommandRow> BackupCommands();
std::vector<CommandRow> EtcdCommands();
std::vector<CommandRow> TxnCommands();
std::vector<CommandRow> ChangeCommands();
std::vector<CommandRow> ClientLeaseCommands();
std::vector<CommandRow> LockCommands();

// These are in command_table_collection.cc.
std::vector<CommandRow> LogCommands();
std::vector<CommandRow> ObjectCommands();
std::vector<CommandRow> MetricsCommands();
std::vector<CommandRow> CollectionCommands();

// These are in command_table_cluster.cc.
std::vector<CommandRow> RangeCommands();
std::vector<CommandRow> AdminCommands();
std::vector<CommandRow> LoadCommands();
std::vector<CommandRow> StoreCommands();
std::vector<CommandRow> KubernetesCommands();
std::vector<CommandRow> WithdrawCommands();
std::vector<CommandRow> BackupListCommands();

// These are in command_table_security.cc.
std::vector<CommandRow> CertsCommands();
std::vector<CommandRow> RoleCommands();
std::vector<CommandRow> UserCommands();
std::vector<CommandRow> CredentialCommands();

// This is in command_table_bench.cc.
CommandRow BenchCommand();

// This is in command_table_guide.cc. The table must have its commands.
void AddGuide(CommandTable* table);

}  // namespace rasputin::client

#endif  // RASPUTIN_CLIENT_CLI_SYNTAX_COMMAND_TOPICS_H_
