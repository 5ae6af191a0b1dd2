// See command_table.h.

#include "client/cli/syntax/command_table.h"

#include "client/cli/syntax/command_topics.h"

namespace rasputin::client {
namespace {

std::vector<CommandRow> ProgramCommands() {
  return {
      {"help", "[COMMAND...]", "Explains a command or a group of commands, with examples.", {}},
      {"version",
       "",
       "Shows the version of this program. `cluster status` shows those of the nodes.",
       {}},
      {"completion bash",
       "",
       "Prints a completion script for bash. Use it with: source <(rasputin completion bash).",
       {}},
      {"completion zsh",
       "",
       "Prints a completion script for zsh. Use it with: source <(rasputin completion zsh).",
       {}},
      {"completion fish",
       "",
       "Prints a completion script for fish. Use it with: rasputin completion fish | source.",
       {}},
  };
}

std::vector<CommandRow> SecretCommands() {
  return {
      {"secret create",
       "FILE",
       "Writes the secret for a new cluster. It needs no server, and never overwrites a file.",
       {}},
      {"secret rotate",
       "STEP",
       "Replaces the secret in --secret-file without downtime, in the steps add, switch and "
       "finish. Run them on one machine, and copy the file to all nodes after each step.",
       {}},
      {"secret ca",
       "",
       "Prints the ca.crt by which applications verify the nodes that have this --secret-file. It "
       "is public.",
       {}},
  };
}

CommandTable MakeTable() {
  CommandTable table;
  table.program = "rasputin";
  table.sentence =
      "Talks to a Rasputin cluster. Exit codes: 0 done, 1 the answer is no (a missing key, a "
      "failed\n"
      "cas), 2 wrong usage, 3 the cluster could not be reached, 4 refused, 5 outcome unknown.\n"
      "Sizes are written like 10GiB, times like 90min, 1.5d or 2w, and moments like now, -5m,\n"
      "2026-03-01 (midnight in UTC) or 2026-03-01T12:00:00Z.\n"
      "A dash in the place of a VALUE or a file means standard input or output. For the dash\n"
      "itself, send it there or write --hex 2d; a file of that name is ./-.";
  table.flags = {
      {"endpoints", "HOST:PORT,...", "127.0.0.1:8880",
       "Client addresses of nodes; one is enough. RASPUTIN_ENDPOINTS changes the default."},
      {"cluster-id", "ID", "",
       "Nodes of any other cluster refuse the command. `rasputin status` shows the id."},
      {"secret-file", "PATH", "",
       "The secret of the nodes, with which you are root. RASPUTIN_SECRET_FILE gives the default, "
       "or else /var/lib/rasputin/secret if you can read it and name no other credential. An empty "
       "PATH means none."},
      {"certs-dir", "PATH", "",
       "Switches TLS on. The folder holds ca.crt, and your tls.crt and tls.key unless you use a "
       "token. RASPUTIN_CERTS_DIR gives the default."},
      {"token-file", "PATH", "",
       "File that holds your token; it needs --certs-dir, and wins over a certificate there. "
       "RASPUTIN_TOKEN_FILE gives the default."},
      {"tag", "NAME", "",
       "Names the command in `rasputin top` and among slow calls. RASPUTIN_CLIENT_TAG gives the "
       "default, "
       "or else it is like rasputin.kv-import. An empty NAME means none."},
      {"timeout", "TIME", "10s",
       "How long to try, for example 500ms or 1m. Unless it is given, nodes to which no connection "
       "can be made are given up after 5 s, and commands that say so wait longer."},
      {"output", "FORMAT", "table", "table, or json: one JSON value on standard output."},
      {"version", "", "", "Shows the version, the commit and the formats that can be read."},
  };
  for (const auto& commands :
       {KvCommands(),         BulkCommands(),       BackupCommands(),   BackupListCommands(),
        TxnCommands(),        ChangeCommands(),     LockCommands(),     ClientLeaseCommands(),
        LogCommands(),        ObjectCommands(),     MetricsCommands(),  EtcdCommands(),
        CollectionCommands(), RangeCommands(),      AdminCommands(),    LoadCommands(),
        StoreCommands(),      KubernetesCommands(), WithdrawCommands(), SecretCommands(),
        CertsCommands(),      RoleCommands(),       UserCommands(),     CredentialCommands(),
        ProgramCommands()}) {
    table.commands.insert(table.commands.end(), commands.begin(), commands.end());
  }
  table.commands.push_back(BenchCommand());
  AddGuide(&table);
  return table;
}

}  // namespace

const CommandTable& Commands() {
  static const CommandTable* const table = new CommandTable(MakeTable());
  return *table;
}

}  // namespace rasputin::client
