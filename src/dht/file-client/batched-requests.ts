import { ignoring, type AbortOptions, type ErrorCode, type MessageType } from '../../base/index.ts'
import { BATCH_FILES_MAX, BATCH_PATHS_BYTES_MAX } from '../config.ts'
import { batchOf } from '../messages/batch-messages.ts'
import type { SessionSeq } from '../messages/message-fields.ts'
import type { FileRequests, ReadOptions } from './file-requests.ts'

/** The paths of a request, which decide how many fit into a batch. */
export interface PathRequest {
  path?: string | undefined
  from?: string | undefined
  to?: string | undefined
}

export interface EachOptions extends AbortOptions {
  /** A request that fails with one of these yields nothing, and the others go on. */
  ignored?: readonly ErrorCode[]
}

/**
 * The batch was refused as a whole, and has changed nothing: by a peer or a mesh that is not upgraded yet, or by
 * `createLocal()`; or because one of its requests is malformed, or its reply too large.
 */
const REFUSALS = ['UNKNOWN_MESSAGE', 'TOO_OLD', 'BAD_MESSAGE', 'TOO_LARGE'] as const

/** Makes changes in order, each exactly once, and many with one log entry. The first that fails ends it. */
export function changeEach<Request extends PathRequest, Reply>(
  client: FileRequests,
  type: MessageType<Request & { session?: SessionSeq | undefined }, Reply>,
  requests: readonly Request[],
  { signal, ignored = [] }: EachOptions,
): AsyncGenerator<[Request, Reply], void> {
  const batch = batchOf<Request, Reply>(type)
  return inBatches(
    requests,
    async some => (await client.change(batch, { requests: some, ignored: [...ignored] }, signal)).replies,
    request => client.change<Request, Reply>(type, request, signal).catch(ignoring(...ignored)),
  )
}

/** Reads metadata in order, for many paths with one request. The first read that fails ends it. */
export function askEach<Request extends PathRequest, Reply>(
  client: FileRequests,
  type: MessageType<Request, Reply>,
  requests: readonly Request[],
  { signal, ignored = [], consistency }: EachOptions & ReadOptions,
): AsyncGenerator<[Request, Reply], void> {
  const batch = batchOf(type)
  const how = consistency === undefined ? {} : { consistency }
  return inBatches(
    requests,
    async some =>
      (await client.ask(batch, { requests: some, ignored: [...ignored], ...how }, signal)).replies,
    request => client.ask(type, { ...request, ...how }, signal).catch(ignoring(...ignored)),
  )
}

/** The request at which a batch stopped is sent alone, which gives its error. */
async function* inBatches<Request extends PathRequest, Reply>(
  requests: readonly Request[],
  send: (some: Request[]) => Promise<(Reply | null)[]>,
  sendAlone: (request: Request) => Promise<Reply | undefined>,
): AsyncGenerator<[Request, Reply], void> {
  for (let at = 0; at < requests.length;) {
    const some = fitting(requests.slice(at, at + BATCH_FILES_MAX))
    const replies = some.length === 1 ? [] : await send(some).catch(ignoring(...REFUSALS))
    const taken = replies === undefined ? some : some.slice(0, replies.length + 1)
    for (const [index, request] of taken.entries()) {
      const batched = replies?.[index]
      const reply = batched === undefined ? await sendAlone(request) : batched
      if (reply !== null && reply !== undefined) yield [request, reply]
    }
    at += taken.length
  }
}

/** The longest prefix whose paths fit into a batch, and at least the first request. */
function fitting<Request extends PathRequest>(requests: Request[]): Request[] {
  let bytes = 0
  const end = requests.findIndex(({ path = '', from = '', to = '' }) => {
    bytes += Buffer.byteLength(path + from + to)
    return bytes > BATCH_PATHS_BYTES_MAX
  })
  return end < 0 ? requests : requests.slice(0, Math.max(1, end))
}
