import { textBytes, type TextReading, type FileId } from '../../base/index.ts'
import {
  FileClient,
  type ClientPutOptions,
  type FileEntry,
  type PutReply,
  type ReadOptions,
} from '../../dht/client.ts'
import { tellAtCaller } from '../../rdd/watch.ts'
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
  /**
   * Lists what a pattern of `*`, `?`, `[a-c]` and `{a,b}` matches, by path. `\` takes the next character as it is.
   * @throws NOT_FOUND
   */
  async glob(pattern: string, options: ReadOptions = {}): Promise<FileEntry[]> {
    return await expandPattern(this, pattern, options)
  }

  /** Gives everything below a directory, each directory before its entries. */
  walk(path: string, options: ReadOptions = {}): AsyncGenerator<FileEntry, void> {
    return walkTree(this, path, options)
  }

  /** SHA-256 of the content, as `sha256sum` gives it; how the file is cut does not matter. */
  async checksum(
    path: string,
    options: ReadOptions & { onBytes?: (bytes: number) => void } = {},
  ): Promise<FileChecksum> {
    return await checksumOf(this, path, options)
  }

  /**
   * Gives the text of a file as UTF-8. gzip and zstd, which the first bytes tell, are unpacked.
   * @throws BAD_CONTENT
   */
  text(path: string, options: ReadOptions & TextReading = {}): AsyncGenerator<Uint8Array, void> {
    const { encoding, strict, ...reading } = options
    const written = { ...(encoding !== undefined && { encoding }), ...(strict !== undefined && { strict }) }
    return textBytes(path, this.get(path, reading), written)
  }

  /** Gives what is appended to a file, until the signal aborts. */
  follow(path: string, options: FollowOptions = {}): AsyncGenerator<FollowEvent, never> {
    return followFile(this, path, options)
  }

  /**
   * Copies a file inside the mesh, with the cuts and the number of copies of the original unless told otherwise. The
   * bytes pass through this process.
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
    return await this.put(to, this.#watched(from, entry.fileId, onBytes, signal), {
      ...layoutOptionsOf(entry),
      ...given,
    })
  }

  /** Copies a directory with all in it, several files at a time. */
  async cpTree(from: string, to: string, options: TreeCopyOptions = {}): Promise<void> {
    await copyTree(this, from, to, options)
  }

  async *#watched(
    path: string,
    fileId: FileId | undefined,
    onBytes: ((bytes: number) => void) | undefined,
    signal: AbortSignal | undefined,
  ): AsyncGenerator<Uint8Array, void> {
    const version = fileId === undefined ? {} : { fileId }
    for await (const chunk of this.get(path, { signal, ...version })) {
      onBytes?.(chunk.length)
      yield chunk
    }
  }

  /** Stores a local file (`-`: standard input). Goes on by itself when its peer dies. @throws LOCAL_FILE, as `put` does */
  async upload(local: string, path: string, options: UploadOptions = {}): Promise<Uploaded> {
    return await uploadFile(this, await readLocal(local), path, options)
  }

  /** Stores a local folder with all in it, several files at a time. Links, sockets and devices are left out. */
  async uploadTree(local: string, path: string, options: TreeUploadOptions = {}): Promise<void> {
    const tree = await scanLocal(local, options.signal === undefined ? {} : { signal: options.signal })
    await uploadTrees(this, [tree], path, options)
  }

  /** Copies a file to a local path, where it appears whole or not at all. @throws LOCAL_FILE */
  async download(path: string, local: string, options: DownloadOptions = {}): Promise<Downloaded> {
    return await downloadFile(this, path, local, options)
  }

  /** Copies a directory with all in it into a local folder, which is made. */
  async downloadTree(path: string, local: string, options: TreeDownloadOptions = {}): Promise<void> {
    await downloadTree(this, path, local, options)
  }
}

for (const { prototype } of [FileClient, FileSystem]) tellAtCaller(prototype)
