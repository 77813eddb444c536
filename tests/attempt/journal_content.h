#pragma once

#include "attempt/keeper/keeper_journal.h"
#include "gpl/posix/file.h"
#include "temporary_folder.h"

/// What the next keeper would find in the journal of that folder, which is not touched.
inline gpl::Result<gpl::attempt::KeeperJournal::Content> journal_content(int attempts) {
  const auto bytes = gpl::posix::read_file_at(attempts, "exits", std::size_t{1} << 30U);
  if (!bytes.ok()) return bytes.error();
  const TemporaryFolder copy;
  const gpl::Status written = gpl::posix::replace_file_at(copy.fd(), "exits", bytes.value());
  auto journal = written.ok() ? gpl::attempt::KeeperJournal::open(copy.fd()) : written.error();
  if (!journal.ok()) return journal.error();
  return journal.value().take_content();
}
