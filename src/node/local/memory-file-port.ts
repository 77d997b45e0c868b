import { posix } from 'node:path'
import { buffer } from 'node:stream/consumers'
import { z } from 'zod'
import { bodyOf, ShoalError, type MessageType } from '../../base/index.ts'
import * as dht from '../../dht/client.ts'
import type { LocalStore } from '../../rdd/index.ts'

/** The fields of a reply, and its body. */
type Answer = Record<string, unknown> & { content?: Uint8Array }
type Route = [name: string, answer: (head: unknown, content: Uint8Array) => Answer | Promise<Answer>]

/** Answers a file client's requests from memory, so that `createLocal()` has the same `fs` as a mesh. */
export function memoryFilePort(store: LocalStore): ConstructorParameters<typeof dht.FileClient>[0] {
  const routes = new Map([...contentRoutes(store), ...namespaceRoutes(store)])
  return {
    async call({ name, reply }, head, { signal, body = bodyOf() } = {}) {
      const answer = routes.get(name)
      if (answer === undefined)
        throw new ShoalError('UNKNOWN_MESSAGE', { type: name }, `${name} needs a mesh: use connect()`)
      const sent = await buffer(body)
      signal?.throwIfAborted()
      const { content, ...fields } = await answer(head, sent)
      // There is no log, whose index a reply could give.
      return {
        head: reply.parse({ index: 0, ...fields }),
        body: content?.length ? bodyOf(content) : bodyOf(),
      }
    },
  }
}

function route<Head>(
  { name, request }: MessageType<Head, unknown>,
  answer: (head: Head, content: Uint8Array) => Answer | Promise<Answer>,
): Route {
  const checked: Route[1] = (head, content) => {
    const { data, error } = request.safeParse(head)
    if (error) throw new ShoalError('BAD_MESSAGE', { type: name, reason: z.prettifyError(error) })
    return answer(data, content)
  }
  return [name, checked]
}

function contentRoutes(store: LocalStore): Route[] {
  const written = (path: string): Answer => {
    const { fileId, sizeBytes, partitions } = store.stat(path)
    return { fileId, bytes: sizeBytes, partitions }
  }
  return [
    ...[dht.filePut, dht.filePutOnce].map(type =>
      route(type, async ({ path, overwrite = false, parents = false }, content) => {
        await store.put(dht.normalisePath(path), content, { overwrite, parents })
        return written(dht.normalisePath(path))
      }),
    ),
    ...[dht.fileAppend, dht.fileAppendOnce].map(type =>
      route<{ path: string }>(type, ({ path }, content) => {
        store.append(dht.normalisePath(path), content)
        return { ...written(dht.normalisePath(path)), appended: content.length }
      }),
    ),
    route(dht.fileGet, ({ path: given, start = 0, end, fileId }) => {
      const path = dht.normalisePath(given)
      const file = store.stat(path)
      const whole = store.contentOf(path)
      if (fileId !== undefined && fileId !== file.fileId)
        throw new ShoalError('NOT_FOUND', { path, replaced: true }, `${path} was replaced; read it again`)
      const range = whole.subarray(start, end)
      const content = Buffer.from(range)
      return { ...file, start: range.byteOffset - whole.byteOffset, bytes: range.length, content }
    }),
    // These make the client send one request for each file.
    route(dht.filePutMany, ({ files }) => ({ files: files.map(() => 'alone') })),
    route(dht.fileGetSmall, ({ paths }) => ({ files: paths.map(() => null) })),
  ]
}

function namespaceRoutes(store: LocalStore): Route[] {
  const move = async (from: string, to: string, overwrite: boolean): Promise<Answer> => {
    await store.rename(from, to, { overwrite })
    store.mkdir(posix.dirname(from), true)
    return { path: to }
  }
  return [
    route(dht.namespaceStat, ({ path }) => ({ ...store.stat(dht.normalisePath(path)) })),
    route(dht.namespaceLs, async ({ path, startAfter = '', limit = Infinity }) => {
      const entry = store.stat(dht.normalisePath(path))
      if (entry.type === 'file') return { entries: [entry], more: false }
      const rest = (await store.list(entry.path)).filter(({ name }) => name > startAfter)
      const entries = rest.slice(0, limit).map(({ name }) => store.stat(posix.join(entry.path, name)))
      return { entries, more: rest.length > limit }
    }),
    route(dht.namespaceMkdir, ({ path, parents = false }) => ({
      created: store.mkdir(dht.normalisePath(path), parents),
    })),
    route(dht.namespaceRename, ({ from, to, overwrite }) =>
      move(dht.normalisePath(from), dht.normalisePath(to), overwrite),
    ),
    route(dht.namespaceMv, head => {
      const [from, to] = [dht.normalisePath(head.from), dht.normalisePath(head.to)]
      return move(from, store.isDirectory(to) ? posix.join(to, posix.basename(from)) : to, false)
    }),
    route(dht.namespaceRm, async ({ path: given, recursive = false }) => {
      const { path, children = 0 } = store.stat(dht.normalisePath(given))
      if (path === '/') throw dht.invalidPath(path, 'the root cannot be removed; remove what is in it')
      if (children > 0 && !recursive)
        throw new ShoalError('DIRECTORY_NOT_EMPTY', { path }, `${path} has entries; remove recursively`)
      const removed = store.usage(path)
      await store.remove(path)
      store.mkdir(posix.dirname(path), true)
      return removed
    }),
  ]
}
