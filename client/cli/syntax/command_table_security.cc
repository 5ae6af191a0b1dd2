// The rows of the commands on certificates, roles, users and tokens.

#include <vector>

#include "client/cli/syntax/command_topics.h"

namespace rasputin::client {
namespace {

const FlagRow kConfirmed = {"wait", "", "",
                            "Waits up to 10 s until all stores enforce the change. Exit code 1 if "
                            "some do not yet. A change "
                            "that takes a permission away does so without this flag."};

}  // namespace

std::vector<CommandRow> CertsCommands() {
  const FlagRow dir = {"dir", "FOLDER", "certs",
                       "Holds the authority, and a folder for each node and user."};
  const FlagRow days = {
      "days", "COUNT", "",
      "How long a certificate lasts. Without it: five years for a node, one for a user."};
  const FlagRow renew = {"renew", "", "", "Replaces an existing certificate and its key."};
  const FlagRow out = {"out", "FOLDER", "", "Writes this folder instead of one in --dir."};
  return {
      {"certs create",
       "",
       "Makes an authority, and certificates for the nodes and for root. It needs no server, and "
       "never overwrites anything.",
       {{"nodes", "HOST,...", "",
         "Required: the names or IP addresses by which the nodes are called. Join several of one "
         "node with +, as in node1+10.0.0.1."},
        {"cluster", "NAME", "rasputin", "The name of the cluster in its certificates."},
        dir,
        days}},
      {"certs node",
       "HOST",
       "Makes the certificate of one node. Join several names with +. With --renew and only its "
       "first name, a node keeps its other names.",
       {dir, days, renew, out}},
      {"certs user",
       "NAME",
       "Makes the certificate of a user. The rights come from `user create`.",
       {dir, days, renew, out}},
      {"certs rotate",
       "STEP",
       "Changes the authority without downtime, in the steps add, switch and finish. Copy the "
       "folders to their nodes and clients after each step.",
       {dir}},
      {"certs show",
       "[PATH]",
       "Shows and checks the certificates of a file or folder. Without PATH it takes --certs-dir, "
       "or else ./certs. Exit code 1 if one cannot be used.",
       {}},
  };
}

std::vector<CommandRow> RoleCommands() {
  const FlagRow allow = {"allow", "GRANT", "", "Adds this grant. It may be repeated."};
  return {
      {"role create",
       "NAME",
       "Creates a role, which is a list of grants. Grants have these forms:\n\n"
       "  read:orders            all keys of the collection orders\n"
       "  write:orders/eu/       the keys that begin with eu/\n"
       "  read,write:orders=top  the single key top, with two actions\n"
       "  read:orders@a..m       the keys from a up to, but without, m; either may be left out\n"
       "  read:orders/%00%FF     any byte of a key may be written as %XX\n"
       "  'read:logs-*'          all collections that begin with logs-; * alone means all\n"
       "  manage:orders          creating, updating and dropping the collection\n"
       "  inspect                seeing ranges, stores, loads and plans\n"
       "  operate                changing ranges, stores and placement\n"
       "  admin                  changing users, roles and tokens\n\n"
       "No action includes another one, and cas and del need both read and write.",
       {allow, kConfirmed}},
      {"role update",
       "NAME",
       "Adds and removes grants of a role. The others stay. `role create --help` explains grants.",
       {allow,
        {"remove", "GRANT", "", "Removes this grant, as `role ls` shows it. It may be repeated."},
        kConfirmed}},
      {"role delete", "NAME", "Deletes a role that no user has.", {kConfirmed}},
      {"role ls", "[NAME]", "Lists all roles, or one, with their grants.", {}},
  };
}

FlagRow OperationsRateFlag() {
  return {
      "operations", "COUNT", "",
      "The user may start this many operations a second at each store. With 0, there is no limit."};
}

FlagRow BytesRateFlag() {
  return {"bytes", "BYTES", "",
          "The user's requests and answers may have this many bytes a second at each store, as in "
          "10MiB. Only this slows scans and streams. With 0, there is no limit."};
}

std::vector<CommandRow> UserCommands() {
  const FlagRow role = {"role", "NAME,...", "", "Gives the user these roles. It may be repeated."};
  return {
      {"user create",
       "NAME",
       "Creates a user. To call the cluster, the user needs `credential create NAME`, `token "
       "create NAME` or `certs user NAME`.",
       {role, OperationsRateFlag(), BytesRateFlag(), kConfirmed}},
      {"user update",
       "NAME",
       "Adds and removes roles of a user. The others stay.",
       {role,
        {"remove", "NAME,...", "", "Takes these roles away. It may be repeated."},
        kConfirmed}},
      {"user limit",
       "NAME",
       "Limits the rate of a user. Calls beyond it wait, and those of other users go on. A rate "
       "that you do not name stays as it is.",
       {OperationsRateFlag(), BytesRateFlag(), kConfirmed}},
      {"user delete", "NAME", "Deletes a user and that user's tokens.", {kConfirmed}},
      {"user ls",
       "[NAME]",
       "Lists all users with their roles and limits, or one user with grants too.",
       {}},
      {"whoami", "", "Shows who you are to the cluster, and what you may do.", {}},
  };
}

std::vector<CommandRow> CredentialCommands() {
  return {
      {"credential create",
       "NAME",
       "Gives an application all that it needs: the role NAME, the user NAME, and the files ca.crt "
       "and token. It waits until all stores know them; exit code 1 if some do not yet. A repeat "
       "renews the files, and earlier credentials stay valid. It never changes the grants of an "
       "existing user.",
       {{"allow", "GRANT", "",
         "Allows this, as in read,write:orders; see `role create --help`. It may be repeated, and "
         "left out for an existing user."},
        {"out", "FOLDER", "",
         "Writes the files into this folder. With -, it prints a tar archive of the folder NAME, "
         "for `| tar -x`."},
        {"kubernetes", "", "", "Prints the files as the Secret NAME, for `| kubectl apply -f -`."},
        {"certificate", "", "",
         "Gives tls.crt and tls.key instead of a token. It needs the cluster's secret."},
        {"days", "COUNT", "3650", "How long the credential lasts."},
        OperationsRateFlag(),
        BytesRateFlag()}},
      {"token create",
       "[USER]",
       "Makes a token for a user, or for yourself. It is shown only this once.",
       {{"out", "PATH", "",
         "Writes it to a file that only you can read, instead of standard output. A file that "
         "holds an older token is replaced."},
        {"days", "COUNT", "90", "How long it lasts."},
        kConfirmed}},
      {"token revoke", "ID", "Revokes a token, by the id that `token ls` shows.", {kConfirmed}},
      {"token ls", "[USER]", "Lists the tokens that you may see, without their secrets.", {}},
      {"certs refuse",
       "[CERTIFICATE]",
       "Has the cluster refuse all certificates of a stolen key. CERTIFICATE is a file, its "
       "folder, "
       "or the key id that `certs show` prints. Without it, the refused keys are listed.",
       {{"note", "TEXT", "",
         "Says whose key it is. For a file, the default is the name in its certificate."},
        {"undo", "", "", "Accepts the key again."},
        kConfirmed}},
  };
}

}  // namespace rasputin::client
