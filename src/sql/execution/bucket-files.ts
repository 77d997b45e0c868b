import { appendFileSync } from 'node:fs'
import { ParquetFooter } from '../../rdd/io/formats/parquet/footer/parquet-footer.ts'
import { JOINED } from '../sources/files/joined-files.ts'
import { joinParquet } from '../sources/parquet/joined-parquet.ts'
import type { BucketFile } from './shared-bucket.ts'

/**
 * Writes the Parquet files of one bucket to the disk. Adjacent small ones are concatenated: a bucket has a file from
 * every map task, and each costs DuckDB more than thousands of rows. The result depends only on the bucket's content.
 */
export class BucketFiles {
  readonly #newPath: () => string
  readonly #files: BucketFile[] = []
  /** The first piece of the current file, while it may be the only one. */
  #head: Buffer | undefined
  /** The current file, once it has proved large. */
  #large: BucketFile | undefined
  #small: { content: Buffer; footer: ParquetFooter }[] = []
  #smallBytes = 0
  /** The schema and metadata of the small files. */
  #common: Buffer | undefined

  constructor(newPath: () => string) {
    this.#newPath = newPath
  }

  /** @param piece An empty one ends a file. It is not retained. */
  add(piece: Uint8Array): void {
    const head = this.#head
    this.#head = undefined
    if (piece.length === 0) {
      this.#large = undefined
      if (head !== undefined) this.#addSmall(head)
    } else if (this.#large === undefined && head === undefined && piece.length <= JOINED.fileBytes)
      this.#head = Buffer.from(piece)
    else {
      this.#writeSmall()
      this.#large ??= this.#newFile()
      if (head !== undefined) append(this.#large, head)
      append(this.#large, piece)
    }
  }

  end(): BucketFile[] {
    this.#writeSmall()
    return this.#files
  }

  #addSmall(content: Buffer): void {
    const footer = ParquetFooter.ofTrusted(content)
    const common = footer.tailFor([])
    // During an upgrade, the files may stem from two versions of DuckDB.
    if (this.#smallBytes >= JOINED.bytes || this.#common?.equals(common) !== true) this.#writeSmall()
    this.#common = common
    this.#small.push({ content, footer })
    this.#smallBytes += content.length
  }

  #writeSmall(): void {
    const [first, second] = this.#small
    if (first === undefined) return
    append(this.#newFile(), second === undefined ? first.content : Buffer.concat(joinParquet(this.#small)))
    this.#small = []
    this.#smallBytes = 0
  }

  #newFile(): BucketFile {
    const file = { path: this.#newPath(), bytes: 0 }
    this.#files.push(file)
    return file
  }
}

function append(file: BucketFile, bytes: Uint8Array): void {
  appendFileSync(file.path, bytes)
  file.bytes += bytes.length
}
