import { textBytes, type TextDecodingOptions } from '../../base/index.ts'
import {
  FileClient,
  RepeatableContent,
  type ClientPutOptions,
  type FileEntry,
  type PutReply,
  type ReadOptions,
} from '../../dht/client.ts'
import { useCallerStacks } from '../../rdd/watch.ts'
import { checksumOf, type FileChecksum } from './checksum.ts'
import { copyTree, layoutOptionsOf, type TreeCopyOptions } from './copy-tree.ts'
import {
  downloadFile,
  downloadTree,
  type Downloaded,
  type DownloadOptions,
  type TreeDownloadOptions,
} from './download.ts'
import { followFile, type FollowEvent, type FollowOptions } from './follow.ts'
import { readLocal } from './local-file.ts'
import { scanLocal } from './local-tree.ts'
import { expandPattern, walkTree } from './tree.ts'
import { uploadTrees, type TreeUploadOptions } from './upload-tree.ts'
import { uploadFile, type Uploaded, type UploadOptions } from './upload.ts'

/** `mesh.fs`: the files of the mesh, and copies from and to this machine. */
export class FileSystem extends FileClient {
  /** Lists the matches of a glob (`*`, `?`, `[a-c]`, `{a,b}`; `\` escapes), sorted by path. @throws NOT_FOUND */
  async glob(pattern: string, options: ReadOptions = {}): Promise<FileEntry[]> {
    return await expandPattern(this, pattern, options)
  }

  /** Yields everything below a directory, each directory before its entries. */
  walk(path: string, options: ReadOptions = {}): AsyncGenerator<FileEntry, void> {
    return walkTree(this, path, options)
  }

  /** The SHA-256 of the content, as `sha256sum` computes it. Partitioning does not affect it. */
  async checksum(
    path: string,
    options: ReadOptions & { onBytes?: (bytes: number) => void } = {},
  ): Promise<FileChecksum> {
    return await checksumOf(this, path, options)
  }

  /** Yields a file's text as UTF-8. gzip and zstd are detected by content, and decompressed. @throws BAD_CONTENT */
  text(path: string, options: ReadOptions & TextDecodingOptions = {}): AsyncGenerator<Uint8Array, void> {
    const { encoding, strict, ...reading } = options
    const written = { ...(encoding !== undefined && { encoding }), ...(strict !== undefined && { strict }) }
    return textBytes(path, this.get(path, reading), written)
  }

  /** Yields the bytes appended to a file, until the signal aborts. */
  follow(path: string, options: FollowOptions = {}): AsyncGenerator<FollowEvent, never> {
    return followFile(this, path, options)
  }

  /**
   * Copies a file within the mesh, by default with the same partition size and replication. The bytes pass through this
   * process.
   * @throws as `get` and `put` do
   */
  async cp(
    from: string,
    to: string,
    options: ClientPutOptions & { onBytes?: (bytes: number) => void } = {},
  ): Promise<PutReply> {
    const { onBytes, ...given } = options
    const { signal } = given
    const entry = await this.stat(from, { signal })
    const version = entry.fileId === undefined ? {} : { fileId: entry.fileId }
    const content = new RepeatableContent(
      () => this.get(from, { signal, ...version, end: entry.sizeBytes }),
      onBytes,
    )
    return await this.put(to, content, { ...layoutOptionsOf(entry), ...given })
  }

  /** Copies a directory recursively, several files at a time. */
  async cpTree(from: string, to: string, options: TreeCopyOptions = {}): Promise<void> {
    await copyTree(this, from, to, options)
  }

  /** Uploads a local file (`-`: standard input). Resumes if its peer dies. @throws LOCAL_FILE, as `put` does */
  async upload(local: string, path: string, options: UploadOptions = {}): Promise<Uploaded> {
    return await uploadFile(this, await readLocal(local), path, options)
  }

  /** Uploads a local directory recursively, several files at a time. Links, sockets and devices are skipped. */
  async uploadTree(local: string, path: string, options: TreeUploadOptions = {}): Promise<void> {
    const tree = await scanLocal(local, options.signal === undefined ? {} : { signal: options.signal })
    await uploadTrees(this, [tree], path, options)
  }

  /** Downloads a file. The local file appears atomically. @throws LOCAL_FILE */
  async download(path: string, local: string, options: DownloadOptions = {}): Promise<Downloaded> {
    return await downloadFile(this, path, local, options)
  }

  /** Downloads a directory recursively, creating the local one. */
  async downloadTree(path: string, local: string, options: TreeDownloadOptions = {}): Promise<void> {
    await downloadTree(this, path, local, options)
  }
}

for (const { prototype } of [FileClient, FileSystem]) useCallerStacks(prototype)
