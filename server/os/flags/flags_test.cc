// Claims about flags: defaults, forms, errors.

#include "server/os/flags/flags.h"

#include <sys/stat.h>

#include <cstdlib>
#include <fstream>
#include <string>
#include <vector>

#include "absl/strings/str_replace.h"
#include "absl/strings/str_split.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "server/os/flags/flag_table.h"
#include "server/os/flags/plaintext_warning.h"

namespace rasputin::server {
namespace {

using ::testing::ContainsRegex;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::Pair;

std::string ErrorOf(const std::vector<std::string>& arguments) {
  const absl::StatusOr<Flags> flags = ParseFlags(arguments);
  return flags.ok() ? "" : std::string(flags.status().message());
}

TEST(Flags, DefaultsAreThoseOfTheSeed) {
  const absl::StatusOr<Flags> flags = ParseFlags({});
  ASSERT_TRUE(flags.ok());
  EXPECT_EQ(flags->peer_port, 7770);
  EXPECT_EQ(flags->cli_port, 8880);
  EXPECT_EQ(flags->http_port, 9090);
  EXPECT_EQ(flags->listen_host, "0.0.0.0");
}

TEST(Flags, RepeatedStoreDirsAddUp) {
  const auto node = ParseFlags({"--single-node", "--store-dirs=/b,/c", "--store-dirs=/d"}, 0);
  EXPECT_THAT(node.value().store_dirs, ElementsAre("/b", "/c", "/d"));
}

TEST(Flags, StoresShareTheNodesMemoryAndTakeTheNextPorts) {
  const Flags node = ParseFlags({"--single-node", "--store-dirs='/b'; '/c d'", "--etcd-keyspace=k",
                                 "--log-cache-bytes=30MiB"},
                                uint64_t{6} << 30)
                         .value();
  EXPECT_THAT(node.store_dirs, ElementsAre("/b", "/c d"));
  ASSERT_EQ(node.stores, 3u);
  StorePlace place;
  place.number = place.count = 3;
  const Flags third = FlagsOfStore(node, place, "/c d");
  EXPECT_EQ(third.memory_bytes, uint64_t{2} << 30);
  EXPECT_EQ(third.block_cache_bytes, 512u << 20);
  EXPECT_EQ(third.log_cache_bytes, 10u << 20);
  EXPECT_EQ(third.cli_port, 8882);
  EXPECT_THAT(third.seed_peers, ElementsAre("127.0.0.1:7770"));
  EXPECT_FALSE(third.single_node || third.etcd_port_first != 0);
  EXPECT_THAT(ErrorOf({"--stores=4", "--memory-bytes=1GiB"}), HasSubstr("512 MiB of memory each"));
}

TEST(Flags, AKeyspaceImpliesTheUsualPortOfEtcd) {
  EXPECT_EQ(ParseFlags({})->etcd_port_first, 0);
  EXPECT_EQ(ParseFlags({"--etcd-keyspace=k8s"})->etcd_port_first, 2379);
  EXPECT_EQ(ParseFlags({"--etcd-keyspace=k8s", "--etcd-ports=3000"})->etcd_port_last, 3000);
  EXPECT_EQ(ParseFlags({"--etcd-ports=3000-3009"})->etcd_port_last, 3009);
  for (const char* ports : {"", "0", "9-8", "1-", "-1", "1-2-3", "1-65536"}) {
    EXPECT_THAT(ErrorOf({"--etcd-ports", ports}), HasSubstr("must be a port")) << ports;
  }
  EXPECT_THAT(ErrorOf({"--etcd-ports=8000-8999"}), HasSubstr("includes 8880"));
  EXPECT_THAT(ErrorOf({"--etcd-keyspace=a/b"}), HasSubstr("letters"));
}

TEST(Flags, AFolderOfCertificatesRequiresTlsUnlessToldOtherwise) {
  EXPECT_EQ(ParseFlags({})->tls, TlsMode::kUnset);
  EXPECT_EQ(ParseFlags({"--tls", "OFF"})->tls, TlsMode::kOff);
  EXPECT_EQ(ParseFlags({"--certs-dir=c"})->tls, TlsMode::kRequired);
  EXPECT_EQ(ParseFlags({"--certs-dir=c", "--tls='Optional'"})->tls, TlsMode::kOptional);
  EXPECT_TRUE(
      ParseFlags({"--certs-dir=c", "--client-auth=certificate"})->client_certificate_required);
  EXPECT_EQ(ParseFlags({"--rights-age-max-seconds=5m"})->permissions_age_max_seconds, 300u);
}

TEST(Flags, RefusesSecurityThatWouldNotHold) {
  for (const char* flag : {"--tls=required", "--tls=optional", "--client-auth=certificate"}) {
    EXPECT_THAT(ErrorOf({flag}), HasSubstr("needs --secret-file or --certs-dir"));
  }
  EXPECT_THAT(ErrorOf({"--certs-dir="}), HasSubstr("must not be empty"));
  EXPECT_THAT(ErrorOf({"--certs-dir=c", "--tls=off"}), HasSubstr("remove one"));
  EXPECT_THAT(ErrorOf({"--certs-dir=c", "--tls=optional", "--client-auth=certificate"}),
              HasSubstr("remove one"));
  EXPECT_THAT(ErrorOf({"--tls=true"}), HasSubstr("must be required or optional or off"));
}

TEST(Flags, ASecretYieldsToCertificatesAndToTlsOff) {
  EXPECT_EQ(ParseFlags({"--secret-file=s"})->tls, TlsMode::kRequired);
  EXPECT_EQ(ParseFlags({"--secret-file=s", "--certs-dir=c"})->secret_file, "");
  EXPECT_FALSE(ParseFlags({"--secret-file=s", "--tls=off"})->is_secured());
  EXPECT_THAT(ParseFlags({"--tls-hosts=a, [::1]"})->tls_hosts, ElementsAre("a", "::1"));
  EXPECT_THAT(ErrorOf({"--tls-hosts=a:8880"}), HasSubstr("without ports"));
}

TEST(Flags, PlaintextBeyondTheLoopbackIsRefusedUnlessItIsMeant) {
  for (const char* flag : {"--verbose", "--listen-host=127.example", "--advertise-host=node1"}) {
    EXPECT_FALSE(CheckNotOpenByAccident(*ParseFlags({flag})).ok()) << flag;
  }
  EXPECT_FALSE(CheckNotOpenByAccident(*ParseFlags({"--dev", "--listen-host=0.0.0.0"})).ok());
  for (const char* flag :
       {"--tls=off", "--secret-file=s", "--certs-dir=c", "--dev", "--listen-host=::1"}) {
    EXPECT_TRUE(CheckNotOpenByAccident(*ParseFlags({flag})).ok()) << flag;
    EXPECT_EQ(PlaintextWarning(*ParseFlags({flag})), "") << flag;
  }
  EXPECT_THAT(PlaintextWarning(*ParseFlags({"--certs-dir=c", "--tls=optional"})),
              HasSubstr("without --tls=optional"));
}

TEST(Flags, TheHttpPortListensWhereTheOthersDoUnlessToldOtherwise) {
  EXPECT_EQ(ParseFlags({"--dev"})->http_host, "127.0.0.1");
  EXPECT_EQ(ParseFlags({"--http-host=[::1]"})->http_host, "::1");
}

TEST(Flags, SingleNodeIsDurableAndAdvertisesTheLoopbackOnlyIfItListensThere) {
  struct Case {
    std::string flag, listen_host, advertise_host;
  };
  const std::vector<Case> cases = {
      {"--cli-port=1", "127.0.0.1", "127.0.0.1"},
      {"--listen-host=0.0.0.0", "0.0.0.0", ""},
      {"--listen-host=::", "::", ""},
      {"--listen-host=192.0.2.1", "192.0.2.1", "192.0.2.1"},
      {"--advertise-host=node1", "0.0.0.0", "node1"},
  };
  for (const Case& one : cases) {
    const absl::StatusOr<Flags> flags = ParseFlags({"--single-node", one.flag});
    ASSERT_TRUE(flags.ok()) << one.flag;
    EXPECT_EQ(flags->listen_host, one.listen_host) << one.flag;
    EXPECT_EQ(flags->advertise_host, one.advertise_host) << one.flag;
    EXPECT_EQ(flags->storage_dir, "rasputin-data") << one.flag;
  }
}

TEST(Flags, SingleNodeRefusesSeedsButDevStillTakesThem) {
  EXPECT_THAT(ErrorOf({"--single-node", "--seed-peers=a:1"}), HasSubstr("remove one of them"));
  EXPECT_TRUE(ParseFlags({"--dev", "--seed-peers=a:1"}).value().single_node);
}

TEST(Flags, BothFormsOfAValueAreTaken) {
  const absl::StatusOr<Flags> flags = ParseFlags(
      {"--peer-port", "1", "--cli-port=2", "--seed-peers=a:1, b:2", "--locality=zone=x"});
  ASSERT_TRUE(flags.ok()) << flags.status();
  EXPECT_EQ(flags->peer_port, 1);
  EXPECT_EQ(flags->cli_port, 2);
  EXPECT_THAT(flags->seed_peers, ElementsAre("a:1", "b:2"));
  EXPECT_EQ(flags->locality.at("zone"), "x");
}

TEST(Flags, ALoopbackNodeListensOnTheLoopbackOnly) {
  EXPECT_EQ(ParseFlags({"--advertise-host=127.0.0.1"})->listen_host, "127.0.0.1");
  EXPECT_EQ(ParseFlags({"--advertise-host=127.1"})->listen_host, "127.1");
  EXPECT_EQ(ParseFlags({"--advertise-host=127.000.000.001"})->listen_host, "127.000.000.001");
  EXPECT_EQ(ParseFlags({"--advertise-host=::1"})->listen_host, "::1");
  EXPECT_EQ(ParseFlags({"--advertise-host=localhost"})->listen_host, "localhost");
  EXPECT_EQ(ParseFlags({"--advertise-host=LOCALHOST"})->listen_host, "LOCALHOST");
  EXPECT_EQ(ParseFlags({"--advertise-host=127.example.com"})->listen_host, "0.0.0.0");
  EXPECT_EQ(ParseFlags({"--dev"})->listen_host, "127.0.0.1");
  EXPECT_EQ(ParseFlags({"--dev", "--listen-host=0.0.0.0"})->listen_host, "0.0.0.0");
}

TEST(Flags, ErrorsNameTheFlagAndWhatItTakes) {
  EXPECT_THAT(ErrorOf({"--peer-prot=1"}), HasSubstr("unknown flag --peer-prot"));
  EXPECT_THAT(ErrorOf({"serve"}), HasSubstr("unexpected argument 'serve'"));
  EXPECT_THAT(ErrorOf({"--peer-port"}), HasSubstr("--peer-port takes a value"));
  EXPECT_THAT(ErrorOf({"--peer-port=70000"}), HasSubstr("1 to 65535"));
  EXPECT_THAT(ErrorOf({"--peer-port=8880"}), HasSubstr("must differ"));
  EXPECT_THAT(ErrorOf({"--seed-peers=a"}), HasSubstr("--seed-peers must be"));
  EXPECT_THAT(ErrorOf({"--locality=zone"}), HasSubstr("zone=a"));
  EXPECT_THAT(ErrorOf({"--log-format=yaml"}), HasSubstr("must be text or json"));
  EXPECT_THAT(ErrorOf({"--lease-duration-ms=1"}), HasSubstr("from 100 to 60000"));
  EXPECT_THAT(ErrorOf({"--config=/nonexistent/file"}), HasSubstr("/nonexistent/file"));
}

TEST(Flags, TheCommandLineWinsOverTheConfigFile) {
  const std::string path = std::string(getenv("TEST_TMPDIR")) + "/config";
  std::ofstream(path) << "# ports\npeer-port = 1000\ncli-port=1001\n";
  const absl::StatusOr<Flags> flags = ParseFlags({"--cli-port=1002", "--config=" + path});
  ASSERT_TRUE(flags.ok()) << flags.status();
  EXPECT_EQ(flags->peer_port, 1000);
  EXPECT_EQ(flags->cli_port, 1002);
  std::ofstream(path) << "peer-prot = 1000\n";
  EXPECT_THAT(ErrorOf({"--config=" + path}), HasSubstr("unknown flag --peer-prot"));
}

std::string Config(const std::string& text) {
  const std::string path = std::string(getenv("TEST_TMPDIR")) + "/settings";
  std::ofstream(path, std::ios::trunc | std::ios::binary) << text;
  return "--config=" + path;
}

TEST(Flags, AFileIsReadAsPeopleWriteIt) {
  const absl::StatusOr<Flags> flags = ParseFlags({Config(
      "Peer_Port = \"1000\"\n--cli-port = 1001 # clients\nautopilot = FALSE\nflush-bytes = 32MiB\n"
      "locality = 'zone=m\xc3\xbcnchen; rack = b'\nseed-peers: a:1 b:2\nstorage-dir = /x # y\n"
      "clock-rate-error-max = 0,02\n")});
  ASSERT_TRUE(flags.ok()) << flags.status();
  EXPECT_EQ(flags->peer_port, 1000);
  EXPECT_EQ(flags->cli_port, 1001);
  EXPECT_FALSE(flags->autopilot);
  EXPECT_EQ(flags->flush_bytes, 32u << 20);
  EXPECT_EQ(flags->locality.at("zone"), "m\xc3\xbcnchen");
  EXPECT_EQ(flags->locality.at("rack"), "b");
  EXPECT_THAT(flags->seed_peers, ElementsAre("a:1", "b:2"));
  EXPECT_EQ(flags->storage_dir, "/x");
  EXPECT_EQ(flags->clock_rate_error_max, 0.02);
  EXPECT_THAT(flags->remarks, ElementsAre());
  EXPECT_THAT(ParseFlags({Config("# nothing\n")})->remarks, ElementsAre(HasSubstr("no settings")));
}

TEST(Flags, AFileMeansTheSameHoweverItWasSaved) {
  const std::string text =
      "# Node 1\nstorage-dir = \"/srv/Bob's a#b\" # main\nseed-peers = [::1]:7770,b:2\n"
      "locality = zone=us east,rack=b\nautopilot = false\n";
  std::string utf16 = "\xff\xfe";
  for (const char c : absl::StrReplaceAll(text, {{"\n", "\r\n"}})) utf16 += {c, '\0'};
  for (const std::string& saved : {
           text,
           utf16,
           "\xef\xbb\xbf" + text,
           "# K\xf6ln\n" + text,
           absl::StrReplaceAll(text, {{"\n", "\r\n"}}),
           absl::StrReplaceAll(text, {{"\n", " \r"}}),
           absl::StrReplaceAll(text, {{"\"/", "\u201c/"}, {"b\"", "b\u201d"}}),
           absl::StrReplaceAll(text, {{"storage-dir", "STORAGE_DIR"}, {"false", "False"}}),
           absl::StrReplaceAll(text, {{" = ", ": "}}),
           absl::StrReplaceAll(text, {{" = ", "\u00a0=\t"}}),
       }) {
    SCOPED_TRACE(saved);
    const absl::StatusOr<Flags> flags = ParseFlags({Config(saved)});
    ASSERT_TRUE(flags.ok()) << flags.status();
    EXPECT_EQ(flags->storage_dir, "/srv/Bob's a#b");
    EXPECT_THAT(flags->seed_peers, ElementsAre("[::1]:7770", "b:2"));
    EXPECT_THAT(flags->locality, ElementsAre(Pair("rack", "b"), Pair("zone", "us east")));
    EXPECT_FALSE(flags->autopilot);
  }
}

TEST(Flags, SyntaxOfOtherFilesNeverBecomesPartOfAPathOrLabel) {
  for (const std::string line : {"storage-dir = \"/data",
                                 "storage-dir = /data'",
                                 "storage-dir = \u201c/data\"",
                                 "storage-dir = \"/data\",",
                                 "storage-dir = /data;",
                                 "storage-dir = /data ; disk",
                                 "storage-dir = data/$HOSTNAME",
                                 "locality = zone=$ZONE",
                                 "storage-dir = /data\t; old",
                                 "storage-dir = /data\t// old",
                                 "storage-dir = /data // disk",
                                 "storage-dir = ~/data",
                                 "storage-dir = $HOME/data",
                                 "storage-dir := /data",
                                 "storage-dir = /data verbose = true",
                                 "store-dirs = [/a, /b]",
                                 "store-dirs = /a ; second disk",
                                 "store-dirs = \u201c/a\u201d, \u201c/b\u201d",
                                 "locality = zone=a rack=b",
                                 "locality = \"zone=a\", \"rack=b\"",
                                 "advertise-host = \u201cnode1"}) {
    EXPECT_THAT(ErrorOf({Config(line)}), ContainsRegex("settings:1: flag .* would take '")) << line;
  }
  EXPECT_EQ(ErrorOf({Config("store-dirs = /a ; /b\nlocality = a=1 ; b=2\nhttp-host = [::1]")}), "");
  EXPECT_THAT(ErrorOf({Config("storage-dir = /k\xf6ln")}), HasSubstr("save the file as UTF-8"));
  EXPECT_EQ(ParseFlags({"--storage-dir=/data;"})->storage_dir, "/data;");
  const std::string folder = std::string(getenv("TEST_TMPDIR")) + "/in use;";
  ASSERT_EQ(mkdir(folder.c_str(), 0700), 0);
  EXPECT_EQ(ParseFlags({Config("storage-dir = " + folder + " # main")})->storage_dir, folder);
}

TEST(Flags, ErrorsOfAFileNameTheLine) {
  EXPECT_THAT(ErrorOf({Config("\npeer-port = x\n")}), HasSubstr("settings:2: flag --peer-port"));
  EXPECT_THAT(ErrorOf({Config("peer-prot = 1\n")}),
              HasSubstr("settings:1: unknown flag --peer-prot; did you mean --peer-port?"));
  EXPECT_THAT(ErrorOf({Config("config = x\n")}), HasSubstr("settings:1: --config belongs"));
}

// An earlier version made such folders.
TEST(Flags, APathThatIsThereUnderItsVeryNameIsMeant) {
  const std::string folder = std::string(getenv("TEST_TMPDIR")) + "/data # main";
  ASSERT_EQ(mkdir(folder.c_str(), 0700), 0);
  EXPECT_EQ(ParseFlags({Config("storage-dir = " + folder + "\n")})->storage_dir, folder);
  EXPECT_EQ(ParseFlags({"--storage-dir=\"/no such\""})->storage_dir, "/no such");
}

// Protobuf writes such a string and never reads it again.
TEST(Flags, TextThatCouldNotBeReadAgainIsRefused) {
  EXPECT_THAT(ErrorOf({"--locality=zone=m\xfcnchen"}),
              HasSubstr("--locality must be text in UTF-8, not 'zone=m\\xfcnchen'"));
  EXPECT_THAT(ErrorOf({"--advertise-host=m\xfcnchen"}), HasSubstr("must be text in UTF-8"));
  EXPECT_THAT(ErrorOf({"--seed-peers=m\xfcnchen:1"}), HasSubstr("--seed-peers must be a list"));
  EXPECT_THAT(ErrorOf({"--locality=zone=" + std::string(5000, 'z')}), HasSubstr("4096 bytes"));
  EXPECT_TRUE(ParseFlags({"--storage-dir=/m\xfcnchen"}).ok()) << "a path may have any bytes";
}

TEST(Flags, SwitchesTakeTheirValueInEveryForm) {
  for (const std::vector<std::string>& off :
       std::vector<std::vector<std::string>>{{"--autopilot=false"},
                                             {"--autopilot=No"},
                                             {"--autopilot", "off"},
                                             {"--no-autopilot"},
                                             {"--noautopilot"},
                                             {"-autopilot=0"},
                                             {"\xe2\x80\x93"
                                              "autopilot=false"}}) {
    const absl::StatusOr<Flags> flags = ParseFlags(off);
    ASSERT_TRUE(flags.ok()) << flags.status();
    EXPECT_FALSE(flags->autopilot) << off[0];
  }
  EXPECT_TRUE(ParseFlags({"--autopilot", "--dev"})->autopilot);
  EXPECT_THAT(ErrorOf({"--storage-dir", "--dev"}), HasSubstr("--storage-dir takes a value"));
}

TEST(Flags, HostsAreNamesOrAddressesWithoutAPort) {
  EXPECT_EQ(ParseFlags({"--listen-host=::1"})->listen_host, "::1");
  EXPECT_EQ(ParseFlags({"--listen-host=[::1]"})->listen_host, "::1");
  EXPECT_THAT(ParseFlags({"--seed-peers=[::1]:7770"})->seed_peers, ElementsAre("[::1]:7770"));
  for (const char* bad : {"node1:7770", "http://node1", "a b", "a,b"}) {
    EXPECT_THAT(ErrorOf({std::string("--advertise-host=") + bad}), HasSubstr("without a port"));
  }
  for (const char* bad : {"http://node1:7770", "::1:7770", "node1", ":7770"}) {
    EXPECT_THAT(ErrorOf({std::string("--seed-peers=") + bad}), HasSubstr("must be a list")) << bad;
  }
}

TEST(Flags, ADevelopmentNodeHasATemporaryDirectoryWhereverDevWasSaid) {
  const std::string path = std::string(getenv("TEST_TMPDIR")) + "/dev";
  std::ofstream(path) << "dev = true\n";
  EXPECT_EQ(ParseFlags({"--config=" + path})->storage_dir, "");
  EXPECT_EQ(ParseFlags({"--dev"})->storage_dir, "");
  EXPECT_EQ(ParseFlags({"--config=" + path, "--storage-dir=d"})->storage_dir, "d");
  EXPECT_EQ(ParseFlags({"--config=" + path, "--dev=false"})->storage_dir, Flags().storage_dir);
  std::ofstream(path, std::ios::app) << "storage-dir = e\n";
  EXPECT_EQ(ParseFlags({"--config=" + path})->storage_dir, "e");
}

TEST(Flags, ARemovedFlagIsRefusedWithTheStepToTake) {
  EXPECT_THAT(ErrorOf({"--turn-threads", "2"}), HasSubstr("it had no effect, so delete it"));
  EXPECT_THAT(ErrorOf({"--range-series-max=9"}), HasSubstr("write metric-series-max in its place"));
  EXPECT_THAT(ErrorOf({Config("dev = true\nTurn_Threads = 2\n")}),
              HasSubstr("settings:2: flag --turn-threads was removed"));
}

TEST(Flags, HelpHasTheCommonFlagsAndHelpAllAddsEachOtherOnce) {
  const auto count = [](const std::string& text) {
    return std::vector<std::string>(absl::StrSplit(text, "\n  --")).size() - 1;
  };
  const std::string common = DescribeFlags(/*all=*/false);
  EXPECT_LE(count(common), 30u);
  EXPECT_THAT(common, HasSubstr("\n  --seed-peers="));
  EXPECT_THAT(common, HasSubstr("\n  --help-all\n"));
  EXPECT_THAT(DescribeFlags(/*all=*/true), ::testing::StartsWith(common));
  EXPECT_EQ(count(DescribeFlags(/*all=*/true)), AllFlags().size());
  EXPECT_TRUE(ParseFlags({"--help-all"})->help_all);
}

TEST(Flags, HelpAllListsEveryFlagWithItsDefault) {
  const std::string text = DescribeFlags(/*all=*/true);
  EXPECT_THAT(text, HasSubstr("--cli-port=PORT"));
  EXPECT_THAT(text, HasSubstr("Default: 8880."));
  EXPECT_THAT(text, HasSubstr("rasputind recover --help"));
  EXPECT_THAT(text, HasSubstr("--lease-duration-ms=MS"));
}

TEST(Flags, DefaultsFollowTheMemoryAndGivenValuesStay) {
  constexpr uint64_t kGibibyte = 1 << 30;
  EXPECT_EQ(ParseFlags({})->block_cache_bytes, Flags().block_cache_bytes);
  EXPECT_EQ(ParseFlags({}, kGibibyte / 2)->block_cache_bytes, 128u << 20);
  EXPECT_EQ(ParseFlags({}, 64 * kGibibyte)->block_cache_bytes, 16 * kGibibyte);
  EXPECT_EQ(ParseFlags({}, 64 * kGibibyte)->log_cache_bytes, Flags().log_cache_bytes);
  EXPECT_EQ(ParseFlags({}, kGibibyte / 4)->call_bytes_max, 32u << 20);
  EXPECT_EQ(ParseFlags({"--memory-percent=25"}, 16 * kGibibyte)->block_cache_bytes, kGibibyte);
  const Flags flags =
      *ParseFlags({"--memory-bytes=1GiB", "--log-cache-bytes=64MiB"}, 9 * kGibibyte);
  EXPECT_EQ(flags.block_cache_bytes, 256u << 20);
  EXPECT_EQ(flags.log_cache_bytes, 64u << 20);
  EXPECT_THAT(DescribeFlags(/*all=*/true), HasSubstr("memory divided by 32, from 4 to 64 MiB."));
}

TEST(Flags, TheCertificatesOfKeyspacesAddUpAndMustBeComplete) {
  const Flags flags = *ParseFlags({"--etcd-ports=100-101", "--etcd-tls=a.b=/x=y, a.b:ca=/z",
                                   "--etcd-tls=c:cert=one,c:key=two,c:crl=three", "--tls=off"});
  EXPECT_EQ(flags.etcd_tls.at("a.b").folder, "/x=y");
  EXPECT_EQ(flags.etcd_tls.at("a.b").authorities, "/z");
  EXPECT_EQ(flags.etcd_tls.at("c").key, "two");
  EXPECT_EQ(flags.etcd_tls.at("c").revocations, "three");
  for (const std::string wrong : {"", "/folder", "a=", "=x", "a:cacert=x", "a=x,"}) {
    EXPECT_THAT(ErrorOf({"--etcd-keyspace=a", "--etcd-tls=" + wrong}), HasSubstr("must be like"));
  }
  EXPECT_THAT(ErrorOf({"--etcd-tls=a=x"}), HasSubstr("add --etcd-keyspace"));
  EXPECT_THAT(ErrorOf({"--etcd-keyspace=k8s", "--etcd-tls=k8=x"}), HasSubstr("correct the name"));
  EXPECT_THAT(ErrorOf({"--etcd-keyspace=a", "--etcd-tls=a:cert=x"}), HasSubstr("a:key=FILE"));
  EXPECT_THAT(ErrorOf({"--dev", "--etcd-keyspace=a", "--etcd-tls=a=x"}), HasSubstr("other ports"));
}

// Kubernetes before 1.35 gives a pod an empty zone.
TEST(Flags, ALabelWithAnEmptyValueIsLeftOut) {
  const absl::StatusOr<Flags> flags = ParseFlags({"--locality=zone=,rack=b,host=$(MACHINE)"});
  ASSERT_TRUE(flags.ok());
  EXPECT_EQ(flags->locality, (std::map<std::string, std::string>{{"rack", "b"}}));
}

}  // namespace
}  // namespace rasputin::server
