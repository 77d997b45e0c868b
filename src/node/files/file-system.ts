import { textBytes, type TextDecodingOptions } from '../../base/index.ts'
import {
  AdminClient,
  FileClient,
  type ClientPutOptions,
  type FileClientOptions,
  type FileClientPort,
  type FileEntry,
  type PutReply,
  type ReadOptions,
} from '../../dht/client.ts'
import { useCallerStacks } from '../../rdd/watch.ts'
import { checksumOf, type FileChecksum } from './checksum.ts'
import { copyFile, copyTree, type TreeCopyOptions } from './copy-tree.ts'
import {
  downloadFile,
  downloadTree,
  type Downloaded,
  type DownloadOptions,
  type TreeDownloadOptions,
} from './download.ts'
import { followFile, type FollowEvent, type FollowOptions } from './follow.ts'
import { listingAhead } from './listing-ahead.ts'
import { readLocal } from './local/local-file.ts'
import { scanLocal } from './local/local-tree.ts'
import { describeSecret } from './mesh-secrets.ts'
import { expandPattern, walkTree } from './tree.ts'
import { uploadTrees, type TreeUploadOptions } from './upload-tree.ts'
import { uploadFile, type Uploaded, type UploadOptions } from './upload.ts'

/**
 * The mesh's file system, `mesh.fs`. Paths are absolute; a name has up to 255 bytes, and a path up to 4,096.
 *
 * If the attached peer is lost, reads and uploads resume on another peer, and changes of the namespace are repeated and
 * take effect exactly once. A write that fails with CONNECTION_LOST or UNKNOWN_OUTCOME may have taken effect.
 */
export class FileSystem extends FileClient {
  readonly #onWarning: (text: string) => void

  /** @internal */
  constructor(
    port: FileClientPort,
    { onWarning, ...options }: FileClientOptions & { onWarning?: ((text: string) => void) | undefined } = {},
  ) {
    super(port, options)
    this.#onWarning = onWarning ?? (text => process.emitWarning(text, 'ShoalWarning'))
  }

  /**
   * Lists the matches of a pattern, sorted by path. It supports `*`, `**`, `?`, `[a-c]`, `[^a-c]`, `{a,b}`, and a
   * backslash as the escape character.
   * @throws NOT_FOUND if nothing matches
   * @example
   * await mesh.fs.put('/glob/a.csv', 'n\n1\n', { parents: true })
   * const entries = await mesh.fs.glob('/glob/*.{csv,tsv}')
   * entries.map(entry => entry.path) // → [ '/glob/a.csv' ]
   */
  async glob(pattern: string, options: ReadOptions = {}): Promise<FileEntry[]> {
    return await expandPattern(listingAhead(this), pattern, options)
  }

  /**
   * Yields everything below a directory, each directory before its entries.
   * @example
   * await mesh.fs.put('/walk/a/b.txt', 'one', { parents: true })
   * await Array.fromAsync(mesh.fs.walk('/walk'), entry => entry.path) // → [ '/walk/a', '/walk/a/b.txt' ]
   */
  walk(path: string, options: ReadOptions = {}): AsyncGenerator<FileEntry, void> {
    return walkTree(this, path, options)
  }

  /**
   * Returns the SHA-256 of a file's content, as `sha256sum` computes it. A file of several partitions is read to
   * compute it.
   * @example
   * await mesh.fs.put('/checksum.txt', 'abc')
   * const { value } = await mesh.fs.checksum('/checksum.txt')
   * value.slice(0, 8) // → 'ba7816bf'
   */
  async checksum(
    path: string,
    options: ReadOptions & {
      /** Called with the size of each chunk that is read. */
      onBytes?: (bytes: number) => void
    } = {},
  ): Promise<FileChecksum> {
    return await checksumOf(this, path, options)
  }

  /**
   * Streams a file's text as UTF-8 bytes. It detects gzip and zstd by content, and decompresses them.
   * @throws BAD_CONTENT
   * @example
   * await mesh.fs.put('/latin.txt', Buffer.from('café', 'latin1'))
   * const chunks = await Array.fromAsync(mesh.fs.text('/latin.txt', { encoding: 'latin1' }))
   * Buffer.concat(chunks).toString() // → 'café'
   */
  text(path: string, options: ReadOptions & TextDecodingOptions = {}): AsyncGenerator<Uint8Array, void> {
    const { encoding, strict, ...reading } = options
    const written = { ...(encoding !== undefined && { encoding }), ...(strict !== undefined && { strict }) }
    return textBytes(path, this.get(path, reading), written)
  }

  /**
   * Yields the bytes that are appended to a file, like `tail -f`, until the signal aborts or the loop exits.
   * @example
   * await mesh.fs.put('/follow.log', 'one\n')
   * for await (const event of mesh.fs.follow('/follow.log', { start: 0 })) {
   *   if ('bytes' in event) Buffer.from(event.bytes).toString() // → 'one\n'
   *   break
   * }
   */
  follow(path: string, options: FollowOptions = {}): AsyncGenerator<FollowEvent, never> {
    return followFile(this, path, options)
  }

  /**
   * Copies a file within the mesh, by default with the same partitioning and replication factor. The bytes pass through
   * this process.
   * @example
   * await mesh.fs.put('/cp-a.txt', 'one')
   * await mesh.fs.cp('/cp-a.txt', '/cp-b.txt')
   * await mesh.textFile('/cp-b.txt').collect() // → [ 'one' ]
   */
  async cp(
    from: string,
    to: string,
    options: ClientPutOptions & {
      /** Called with the size of each chunk that is copied. */
      onBytes?: (bytes: number) => void
    } = {},
  ): Promise<PutReply> {
    return await copyFile(this, from, to, options)
  }

  /**
   * Copies a directory within the mesh, several files at a time.
   * @example
   * await mesh.fs.put('/cp-tree/a.txt', 'one', { parents: true })
   * await mesh.fs.cpTree('/cp-tree', '/cp-tree-2')
   * await mesh.textFile('/cp-tree-2/a.txt').collect() // → [ 'one' ]
   */
  async cpTree(from: string, to: string, options: TreeCopyOptions = {}): Promise<void> {
    await copyTree(this, from, to, options)
  }

  /**
   * Uploads a local file, or standard input for `-`. If the attached peer is lost, the upload of a file continues on
   * another one after the last stored partition.
   * @throws LOCAL_FILE, and the errors of `put`
   * @example
   * const { writeFile } = await import('node:fs/promises')
   * await writeFile('upload.txt', 'one\n')
   * await mesh.fs.upload('upload.txt', '/upload.txt')
   * await mesh.textFile('/upload.txt').collect() // → [ 'one' ]
   */
  async upload(local: string, path: string, options: UploadOptions = {}): Promise<Uploaded> {
    return await uploadFile(this, await readLocal(local), path, options)
  }

  /**
   * Uploads a local directory, several files at a time. It skips symlinks, sockets, pipes and devices. With a warning,
   * it also leaves out `.shoal`, key files and the data of peers, unless `local` names them.
   * @example
   * const { mkdir, writeFile } = await import('node:fs/promises')
   * await mkdir('upload-tree')
   * await writeFile('upload-tree/a.txt', 'one\n')
   * await mesh.fs.uploadTree('upload-tree', '/upload-tree')
   * await mesh.textFile('/upload-tree/a.txt').collect() // → [ 'one' ]
   */
  async uploadTree(local: string, path: string, options: TreeUploadOptions = {}): Promise<void> {
    const tree = await scanLocal(local, options.signal === undefined ? {} : { signal: options.signal })
    for (const secret of tree.secrets) this.#onWarning(`uploadTree left out ${describeSecret(secret.local)}`)
    await uploadTrees(this, [tree], path, options)
  }

  /**
   * Downloads a file. The local file appears atomically.
   * @throws LOCAL_FILE
   * @example
   * await mesh.fs.put('/download.txt', 'one')
   * const { bytes } = await mesh.fs.download('/download.txt', 'download.txt')
   * bytes // → 3
   */
  async download(path: string, local: string, options: DownloadOptions = {}): Promise<Downloaded> {
    return await downloadFile(this, path, local, options)
  }

  /**
   * Downloads a directory, several files at a time, and creates the local directory.
   * @example
   * const { readdir } = await import('node:fs/promises')
   * await mesh.fs.put('/download-tree/a.txt', 'one', { parents: true })
   * await mesh.fs.downloadTree('/download-tree', 'download-tree')
   * await readdir('download-tree') // → [ 'a.txt' ]
   */
  async downloadTree(path: string, local: string, options: TreeDownloadOptions = {}): Promise<void> {
    await downloadTree(this, path, local, options)
  }
}

for (const { prototype } of [AdminClient, FileClient, FileSystem]) useCallerStacks(prototype)
