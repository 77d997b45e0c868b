import { hasCode, ShoalError, inParallel } from '../../base/index.ts'
import {
  BATCH_BYTES_MAX,
  BATCH_FILES_MAX,
  BATCH_PATHS_BYTES_MAX,
  FileClient,
  type ClientPutOptions,
  type PutReply,
} from '../../dht/client.ts'

export interface SmallUpload {
  /** In the mesh. */
  path: string
  /** At most `SMALL_BLOCK_BYTES`. */
  sizeBytes: number
}

export interface BatchedUpload<File> {
  /** Files in flight. @default four batches, so that disks, log and network overlap */
  parallel: number | undefined
  /** Files in flight among those that are uploaded individually. */
  parallelAlone: number
  signal: AbortSignal | undefined
  /** Reads the contents of a batch. Undefined marks a file to upload individually. */
  read: (batch: readonly File[], signal: AbortSignal) => Promise<(Uint8Array | undefined)[]>
  optionsOf: (file: File) => ClientPutOptions
  onStored: (file: File, reply: PutReply) => void
  /** Uploads a file that its batch did not. `failed` is the cause; after a lost connection the file may exist. */
  alone: (file: File, signal: AbortSignal, failed?: unknown) => Promise<void>
}

const BATCHES_PARALLEL = 4
/** These errors of a batch may be due to a single file, so its files are retried individually. */
const REFUSALS = ['BAD_MESSAGE', 'TOO_LARGE'] as const

/**
 * Uploads small files for `uploadTrees` and `copyTree`, many per request. Each file ends in either `onStored` or
 * `alone`, which uploads it individually, so one bad file does not fail its batch.
 */
export async function uploadInBatches<File extends SmallUpload>(
  client: FileClient,
  files: Iterable<File> | AsyncIterable<File>,
  upload: BatchedUpload<File>,
): Promise<void> {
  const { parallel = BATCHES_PARALLEL * BATCH_FILES_MAX } = upload
  const batches = Math.ceil(parallel / BATCH_FILES_MAX)
  /** @returns the files that are not stored, each with its error if it has one */
  const send = async (batch: readonly File[], signal: AbortSignal): Promise<Map<File, unknown>> => {
    const rest = new Map<File, unknown>(batch.map(file => [file, undefined]))
    if (batch.length === 1) return rest
    const contents = await upload.read(batch, signal)
    const ready = batch.flatMap((file, at) => {
      const content = contents[at]
      return content === undefined
        ? []
        : [{ file, path: file.path, content, options: upload.optionsOf(file) }]
    })
    if (ready.length === 0) return rest
    const outcomes = await FileClient.putMany(client, ready, { signal }).catch((error: unknown) => {
      signal.throwIfAborted()
      if (!REFUSALS.some(code => hasCode(error, code))) for (const { file } of ready) rest.set(file, error)
      return []
    })
    for (const [at, { file, path }] of ready.entries()) {
      const outcome = outcomes[at]
      if (outcome === 'exists')
        rest.set(file, new ShoalError('ALREADY_EXISTS', { path }, `${path} exists already`))
      if (typeof outcome !== 'object') continue
      rest.delete(file)
      upload.onStored(file, outcome)
    }
    return rest
  }
  const all = inBatches(files, Math.floor(parallel / batches))
  await inParallel(all, batches, upload.signal, async (batch, signal) => {
    const rest = await send(batch, signal)
    const workers = Math.min(rest.size, Math.ceil(upload.parallelAlone / batches))
    await inParallel(rest, workers, signal, ([file, failed], stop) => upload.alone(file, stop, failed))
  })
}

/** Groups small files, in order, into batches that fit one request. */
async function* inBatches<File extends SmallUpload>(
  files: Iterable<File> | AsyncIterable<File>,
  filesMax: number,
): AsyncGenerator<File[], void> {
  let batch: File[] = []
  let bytes = 0
  let pathBytes = 0
  for await (const file of files) {
    const length = Buffer.byteLength(file.path)
    const isFull =
      batch.length === filesMax ||
      bytes + file.sizeBytes > BATCH_BYTES_MAX ||
      pathBytes + length > BATCH_PATHS_BYTES_MAX
    if (isFull && batch.length > 0) {
      yield batch
      batch = []
      bytes = pathBytes = 0
    }
    batch.push(file)
    bytes += file.sizeBytes
    pathBytes += length
  }
  if (batch.length > 0) yield batch
}
