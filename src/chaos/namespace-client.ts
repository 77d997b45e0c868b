import { text as textOf } from 'node:stream/consumers'
import {
  below,
  bodyOf,
  hasCode,
  pick,
  ShoalError,
  sleep,
  withDeadline,
  type ErrorCode,
  type Random,
} from '../base/index.ts'
import type { FileClient } from '../dht/index.ts'
import type { HistoryRecorder } from './history.ts'
import { isWrite } from './namespace-model.ts'
import type { Operation, Outcome } from './operation.ts'

export type WorkloadFiles = Pick<
  FileClient,
  'put' | 'append' | 'concat' | 'truncate' | 'get' | 'rm' | 'mv' | 'rename' | 'stat' | 'ls'
>

/** A client attached to one peer. */
export interface Attachment {
  readonly fs: WorkloadFiles
  close(): Promise<void>
}

export interface NamespaceClientOptions {
  /** Its name in the history, which no other client has. */
  process: string
  recorder: HistoryRecorder
  random: Random
  /** Attaches to a peer, and to another one after the last one failed. Rejects while none answers. */
  attach: (signal: AbortSignal) => Promise<Attachment>
  /** Directory that only these clients use. The first file creates it. */
  directory: string
  /**
   * Number of files that all clients share. With more files there are fewer conflicts. Renames and concats go between
   * the 1st and 2nd, the 3rd and 4th…
   */
  files: number
  /** Operations to choose from, each as often as it is listed. @default a mix of all */
  mix?: readonly NamespaceOperation[]
  /** Timeout of one operation, whose outcome is unknown then. @default 20_000 */
  operationTimeoutMs?: number
  /** Longest pause between two operations. @default 20 */
  pauseMs?: number
  /** Stops the client after the operation that is under way. */
  signal: AbortSignal
}

export type NamespaceOperation =
  | 'create'
  | 'overwrite'
  | 'append'
  | 'concat'
  | 'truncate'
  | 'delete'
  | 'rename'
  | 'replace'
  | 'read'
  | 'stat'
  | 'list'

const MIX: readonly NamespaceOperation[] = [
  'create',
  'create',
  'overwrite',
  'overwrite',
  'append',
  'append',
  'concat',
  'truncate',
  'delete',
  'rename',
  'replace',
  'read',
  'read',
  'read',
  'read',
  'read',
  'stat',
  'list',
]

/** Errors that are answers. The checker takes what they say about the namespace into account. */
const DEFINITE_ERRORS: Record<NamespaceOperation, readonly ErrorCode[]> = {
  create: ['ALREADY_EXISTS'],
  overwrite: [],
  append: ['WRITE_CONFLICT'],
  concat: ['NOT_FOUND', 'INVALID_PATH', 'WRITE_CONFLICT'],
  truncate: ['NOT_FOUND', 'CONFIG_INVALID', 'WRITE_CONFLICT'],
  replace: ['NOT_FOUND'],
  delete: ['NOT_FOUND'],
  rename: ['NOT_FOUND', 'ALREADY_EXISTS'],
  read: ['NOT_FOUND'],
  stat: ['NOT_FOUND'],
  list: ['NOT_FOUND'],
}
/** The peer is starting, stopping or too old, and did not process the request. */
const NOT_TAKEN: readonly ErrorCode[] = ['UNKNOWN_MESSAGE', 'TOO_OLD']
const READ_ONLY: ReadonlySet<string> = new Set<NamespaceOperation>(['read', 'stat', 'list'])
/** Errors after which the client attaches to another peer. */
const PEER_GONE: ReadonlySet<string> = new Set(['CONNECTION_LOST', 'UNREACHABLE', 'TIMEOUT', 'CANCELLED'])
/** About two writes. */
const TRUNCATED_BYTES_MAX = 12
/** A write of several partitions takes a lease, where a small one takes a single log entry. */
const SHORT_BLOCK_BYTES = 4
const OPERATION_TIMEOUT_MS = 20_000
const PAUSE_MS = 20
const ATTACH_TIMEOUT_MS = 10_000
const ATTACH_RETRY_MS = 200

/**
 * Runs one client: it does one random operation after another, and records the answers for `namespaceModel`. Files
 * are so small that a read gives the very value that was written. Resolves with the number of operations when its
 * signal aborts.
 */
export async function runNamespaceClient(options: NamespaceClientOptions): Promise<number> {
  const { random, signal, pauseMs = PAUSE_MS } = options
  let attachment: Attachment | undefined
  let done = 0
  try {
    while (!signal.aborted) {
      attachment ??= await attached(options)
      if (attachment === undefined) continue
      const { fs } = attachment
      const code = await once(fs, options, `${options.process}-${done++};`)
      if (code !== undefined && PEER_GONE.has(code)) {
        await attachment.close().catch(() => {})
        attachment = undefined
      }
      // An abort is not a failure.
      await sleep(below(random, pauseMs + 1), { signal }).catch(() => {})
    }
  } finally {
    await attachment?.close().catch(() => {})
  }
  return done
}

async function attached({ attach, signal }: NamespaceClientOptions): Promise<Attachment | undefined> {
  try {
    using deadline = withDeadline('attaching to a peer', ATTACH_TIMEOUT_MS, signal)
    return await attach(deadline)
  } catch {
    await sleep(ATTACH_RETRY_MS, { signal }).catch(() => {})
    return undefined
  }
}

/** @returns the code of the error it ended with, if any. */
async function once(
  fs: WorkloadFiles,
  options: NamespaceClientOptions,
  content: string,
): Promise<string | undefined> {
  const { process, recorder, random, directory, files, mix = MIX } = options
  const op = pick(random, mix) ?? 'read'
  const file = below(random, files)
  const path = op === 'list' ? directory : `${directory}/f${file}`
  const input = isWrite(op) ? content : inputOf(op, `${directory}/f${file ^ 1}`, random)
  const operation = recorder.begin(process, op, path, input)
  using deadline = withDeadline(`${op} ${path}`, options.operationTimeoutMs ?? OPERATION_TIMEOUT_MS)
  try {
    operation.end({ ok: await perform(fs, { op, path, input }, random, deadline) })
    return undefined
  } catch (error) {
    const code = error instanceof ShoalError ? error.code : 'INTERNAL'
    const outcome = mayBeReplaced(op, error) ? { error: 'BUSY' } : outcomeOf(op, code)
    if (outcome === null) operation.unknown()
    else operation.end(outcome)
    return code
  }
}

function inputOf(op: NamespaceOperation, partner: string, random: Random): Operation['input'] {
  if (op === 'truncate') return below(random, TRUNCATED_BYTES_MAX + 1)
  if (op === 'concat') return [partner]
  return op === 'rename' || op === 'replace' ? partner : null
}

/**
 * A read continued at another peer, or an append came to its commit, and the path may have had a newer file by then. That is not an
 * answer about the namespace.
 */
function mayBeReplaced(op: NamespaceOperation, error: unknown): boolean {
  return hasCode(error, 'NOT_FOUND') && (op === 'append' || error.details.replaced === true)
}

function outcomeOf(op: NamespaceOperation, code: ErrorCode): Outcome {
  // After any other error a change may have happened. Only a read can simply fail.
  return [...DEFINITE_ERRORS[op], ...NOT_TAKEN].includes(code) || isReadOnly(op) ? { error: code } : null
}

export function isReadOnly(op: string): boolean {
  return READ_ONLY.has(op)
}

async function perform(
  fs: WorkloadFiles,
  { op, path, input }: { op: NamespaceOperation; path: string; input: Operation['input'] },
  random: Random,
  signal: AbortSignal,
): Promise<Operation['input']> {
  const [text = ''] = [input].flat().filter(each => typeof each === 'string')
  const isVariant = below(random, 4) === 0
  switch (op) {
    case 'create':
    case 'overwrite':
      await fs.put(path, bytesOf(text), {
        overwrite: op === 'overwrite',
        parents: true,
        format: 'binary',
        ...(isVariant && { partitionBytes: SHORT_BLOCK_BYTES }),
        signal,
      })
      return null
    case 'append':
      // A whole body is repeated after a failover, and a stream is not.
      await fs.append(path, isVariant ? bytesOf(text) : bodyOf(Buffer.from(text)), { signal })
      return null
    case 'concat':
      await fs.concat(path, [text], { signal })
      return null
    case 'truncate':
      await fs.truncate(path, Number(input), { skipTrash: isVariant, signal })
      return null
    case 'delete':
      await fs.rm(path, { signal })
      return null
    case 'rename':
      await (isVariant ? fs.mv(path, text, { signal }) : fs.rename(path, text, { signal }))
      return null
    case 'replace':
      await fs.rename(path, text, { overwrite: true, signal })
      return null
    case 'read':
      return await textOf(fs.get(path, { signal }))
    case 'stat':
      return (await fs.stat(path, { signal })).sizeBytes
    case 'list':
      return (await fs.ls(path, { signal })).map(({ name }) => name)
  }
}

async function* bytesOf(text: string): AsyncGenerator<Uint8Array> {
  yield new TextEncoder().encode(text)
}
