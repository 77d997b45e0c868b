import { once } from 'node:events'
import { createServer } from 'node:http'

export interface ServiceOptions {
  /** The status with which to refuse a request, if any. `tries` counts the requests for this id. */
  refuse?: (id: number, tries: number) => number | undefined
  /** Resolves when the request may be answered. */
  answerAfter?: (id: number) => Promise<unknown>
}

/** A service on loopback that labels a number, and records all requests. */
export async function startService({ refuse, answerAfter }: ServiceOptions = {}) {
  const requests: { id: number; atMs: number }[] = []
  const triesOf = (id: number): number => requests.filter(request => request.id === id).length
  const server = createServer((request, response) => {
    const id = Number(request.url?.slice(1))
    requests.push({ id, atMs: performance.now() })
    const status = refuse?.(id, triesOf(id))
    if (status !== undefined) response.writeHead(status).end()
    else void Promise.resolve(answerAfter?.(id)).then(() => response.end(`label ${id % 7}`))
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const url = `http://127.0.0.1:${Object(server.address()).port}`
  return {
    requests,
    triesOf,
    label: callerOf(url),
    [Symbol.dispose]: () => server.close().closeAllConnections(),
  }
}

function callerOf(url: string) {
  return async (id: number, init?: RequestInit) => {
    const response = await fetch(`${url}/${id}`, init)
    const label = await response.text()
    const { status, headers } = response
    if (!response.ok) throw Object.assign(new Error(`HTTP ${status}`), { status, headers })
    return { id, label }
  }
}
