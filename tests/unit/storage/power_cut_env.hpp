// RocksDB's view of a machine whose power a test cuts: what was not synced is lost, in part or as a
// whole. That goes for the ends of files, for the names of new files, and for renamed ones.
//
//   power_cut_env env(random);
//   { database db({..., .env = env.get()}); ...  env.cut(); }  // from here on every write fails
//   env.restore();  // the files are now as the machine finds them
#pragma once

#include <rocksdb/env.h>
#include <rocksdb/file_system.h>

#include <atomic>
#include <filesystem>
#include <fstream>
#include <iterator>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <utility>

#include "tests/fakes/random.hpp"

namespace dunlin::storage {

class power_cut_env {
 public:
  explicit power_cut_env(fakes::seeded_random& r)
      : fs_(std::make_shared<file_system>()), env_(rocksdb::NewCompositeEnv(fs_)), random_(r) {}

  rocksdb::Env* get() { return env_.get(); }
  void cut() { fs_->off = true; }
  // The database must be closed.
  void restore() {
    const std::lock_guard lock(fs_->mutex);
    for (const auto& [path, f] : fs_->files) {
      if (!std::filesystem::exists(path)) continue;
      if (!f.named && random_.one_in(2)) {
        std::filesystem::remove(path);
        if (f.replaced) std::ofstream(path, std::ios::binary) << *f.replaced;
        continue;
      }
      const uint64_t size = std::filesystem::file_size(path);
      if (size > f.synced)
        std::filesystem::resize_file(path, f.synced + random_.below(size - f.synced + 1));
    }
    fs_->files.clear();
    fs_->off = false;
  }

 private:
  struct file {
    uint64_t written = 0, synced = 0;
    bool named = false;                        // its folder has been synced since it has this name
    std::optional<std::string> replaced = {};  // what had this name before
  };
  struct file_system;

  struct written_file : rocksdb::FSWritableFileOwnerWrapper {
    written_file(std::unique_ptr<rocksdb::FSWritableFile>&& f, std::string p, file_system& s)
        : FSWritableFileOwnerWrapper(std::move(f)), path(std::move(p)), fs(s) {}
    rocksdb::IOStatus Append(const rocksdb::Slice& data, const rocksdb::IOOptions& o,
                             rocksdb::IODebugContext* d) override {
      if (fs.off) return fs.dead();
      return fs.wrote(path, data.size(), FSWritableFileOwnerWrapper::Append(data, o, d));
    }
    rocksdb::IOStatus Append(const rocksdb::Slice& data, const rocksdb::IOOptions& o,
                             const rocksdb::DataVerificationInfo& v,
                             rocksdb::IODebugContext* d) override {
      if (fs.off) return fs.dead();
      return fs.wrote(path, data.size(), FSWritableFileOwnerWrapper::Append(data, o, v, d));
    }
    rocksdb::IOStatus Sync(const rocksdb::IOOptions& o, rocksdb::IODebugContext* d) override {
      if (fs.off) return fs.dead();
      return fs.synced(path, FSWritableFileOwnerWrapper::Sync(o, d));
    }
    rocksdb::IOStatus Fsync(const rocksdb::IOOptions& o, rocksdb::IODebugContext* d) override {
      if (fs.off) return fs.dead();
      return fs.synced(path, FSWritableFileOwnerWrapper::Fsync(o, d));
    }
    const std::string path;
    file_system& fs;
  };

  struct folder : rocksdb::FSDirectory {
    folder(std::unique_ptr<rocksdb::FSDirectory> f, file_system& s) : real(std::move(f)), fs(s) {}
    rocksdb::IOStatus Fsync(const rocksdb::IOOptions& o, rocksdb::IODebugContext* d) override {
      if (fs.off) return fs.dead();
      const std::lock_guard lock(fs.mutex);
      for (auto& [path, f] : fs.files) f.named = true, f.replaced.reset();
      return real->Fsync(o, d);
    }
    rocksdb::IOStatus Close(const rocksdb::IOOptions& o, rocksdb::IODebugContext* d) override {
      return real->Close(o, d);
    }
    const std::unique_ptr<rocksdb::FSDirectory> real;
    file_system& fs;
  };

  struct file_system : rocksdb::FileSystemWrapper {
    file_system() : FileSystemWrapper(rocksdb::FileSystem::Default()) {}
    const char* Name() const override { return "power"; }

    static rocksdb::IOStatus dead() { return rocksdb::IOStatus::IOError("the power is off"); }
    rocksdb::IOStatus wrote(const std::string& path, size_t bytes, rocksdb::IOStatus s) {
      const std::lock_guard lock(mutex);
      if (s.ok()) files[path].written += bytes;
      return s;
    }
    rocksdb::IOStatus synced(const std::string& path, rocksdb::IOStatus s) {
      const std::lock_guard lock(mutex);
      if (s.ok()) files[path].synced = files[path].written;
      return s;
    }

    rocksdb::IOStatus NewWritableFile(const std::string& name, const rocksdb::FileOptions& o,
                                      std::unique_ptr<rocksdb::FSWritableFile>* out,
                                      rocksdb::IODebugContext* d) override {
      if (off) return dead();
      std::unique_ptr<rocksdb::FSWritableFile> made;
      auto s = FileSystemWrapper::NewWritableFile(name, o, &made, d);
      if (!s.ok()) return s;
      const std::lock_guard lock(mutex);
      files[name] = {};
      *out = std::make_unique<written_file>(std::move(made), name, *this);
      return s;
    }
    rocksdb::IOStatus NewDirectory(const std::string& name, const rocksdb::IOOptions& o,
                                   std::unique_ptr<rocksdb::FSDirectory>* out,
                                   rocksdb::IODebugContext* d) override {
      std::unique_ptr<rocksdb::FSDirectory> made;
      auto s = FileSystemWrapper::NewDirectory(name, o, &made, d);
      if (s.ok()) *out = std::make_unique<folder>(std::move(made), *this);
      return s;
    }
    rocksdb::IOStatus RenameFile(const std::string& from, const std::string& to,
                                 const rocksdb::IOOptions& o, rocksdb::IODebugContext* d) override {
      if (off) return dead();
      const std::lock_guard lock(mutex);
      file moved = files[from];
      moved.named = false;
      if (std::ifstream before(to, std::ios::binary); before)
        moved.replaced = std::string(std::istreambuf_iterator<char>(before), {});
      files.erase(from);
      files[to] = std::move(moved);
      return FileSystemWrapper::RenameFile(from, to, o, d);
    }
    rocksdb::IOStatus DeleteFile(const std::string& name, const rocksdb::IOOptions& o,
                                 rocksdb::IODebugContext* d) override {
      if (off) return dead();
      const std::lock_guard lock(mutex);
      files.erase(name);
      return FileSystemWrapper::DeleteFile(name, o, d);
    }

    std::atomic<bool> off{false};
    std::mutex mutex;
    std::map<std::string, file> files;  // written since the last restore()
  };

  const std::shared_ptr<file_system> fs_;
  const std::unique_ptr<rocksdb::Env> env_;
  fakes::seeded_random& random_;
};

}  // namespace dunlin::storage
