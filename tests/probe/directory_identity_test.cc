#include <doctest/doctest.h>

#include "gpl/probe/directory_identity.h"

namespace gpl::probe {
namespace {

DirectoryIdentity directory_on(const std::string& host, std::uint64_t inode,
                               const std::string& mount = "ext4 /dev/sdb rw") {
  DirectoryIdentity identity{inode, 7, 9, false, "boot of " + host, host};
  identity.read_mount(
      "1 0 8:1 / / rw - ext4 /dev/sda rw\n2 1 0:9 / /my\\040home rw shared:1 - " + mount + "\n",
      "/my home/work");
  if (!identity.is_remote) identity.servers = host;
  return DirectoryIdentity::from_text(identity.to_text());
}

TEST_SUITE("directory identity") {
TEST_CASE("a local directory survives a reboot, but differs from that of a cloned machine") {
  DirectoryIdentity later = directory_on("a", 5000);
  later.boot = "next";
  ++later.device;
  CHECK(is_same_directory(later, directory_on("a", 5000)));
  CHECK(!is_same_directory(later, directory_on("b", 5000)));
}

TEST_CASE("a clone with the same name differs if it was running at the same time") {
  DirectoryIdentity first = directory_on("a", 5000);
  first.booted_at = 100;
  first.examined_at = 200;
  DirectoryIdentity second = first;
  second.boot = "other";
  second.examined_at = 300;
  for (const std::uint64_t booted_at : {50U, 100U, 150U, 250U}) {
    second.booted_at = booted_at;
    CHECK(is_same_directory(first, second) == (booted_at == 100 || booted_at == 250));
  }
}

TEST_CASE("an NFS directory is shared by its server and its clients only") {
  const DirectoryIdentity client = directory_on("a", 5000, "nfs4 nas:/h rw,addr=10.0.0.1");
  CHECK(is_same_directory(client, directory_on("10.0.0.1", 5000)));
  CHECK(is_same_directory(client, directory_on("b", 5000, "nfs nas-ib:/h rw,addr=10.1.0.1")));
  CHECK(!is_same_directory(client, directory_on("10.0.0.2", 5000)));
  CHECK(!is_same_directory(directory_on("a", 2, "nfs x:/h addr=1"),
                           directory_on("b", 2, "nfs y:/h addr=2")));
}

TEST_CASE("clients that make up inode numbers are compared by their mounts") {
  CHECK(is_same_directory(directory_on("a", 3, "fuse.sshfs nas:/h rw"),
                          directory_on("b", 4, "fuse.sshfs nas:/h rw")));
}
}  // TEST_SUITE("directory identity")

}  // namespace
}  // namespace gpl::probe
