import type { OtherServers } from '../../api/api-types.ts'
import { isLoopback, type Server } from '../model/known-servers.ts'
import { setQueryParam } from './address.ts'
import { setPreference, preference, PREFERENCES } from './preferences.ts'

export const PROBE_TIMEOUT_MS = 3_000

/** Bounds the length of the URL. */
const BROUGHT_MAX = 64

/**
 * The current view's URL on the first other peer that responds, or undefined if none is reachable.
 * @param former Tried last, because another program may have taken the port of a peer that is down.
 */
export async function findFailoverUrl(
  { doors, ticket }: OtherServers,
  former: readonly Server[],
  from: string,
): Promise<URL | undefined> {
  const latest = doors.flatMap(({ name, url }) => (url === undefined ? [] : { name, url, isTrusted: true }))
  const earlier = former.filter(({ url }) => !latest.some(each => each.url === url))
  const found = (await firstToRespond(latest)) ?? (await firstToRespond(earlier))
  if (found === undefined) return undefined
  const { there, isTrusted } = found
  there.pathname = location.pathname
  there.search = location.search
  // The cookie holds for all ports of a host.
  if (ticket !== undefined && isTrusted && there.hostname !== location.hostname)
    there.searchParams.set('token', ticket)
  const known = [{ name: from, url: location.origin }, ...earlier, ...latest].slice(0, BROUGHT_MAX)
  there.hash = new URLSearchParams([
    ['from', from],
    ...PREFERENCES.map(name => [name, preference(name)]),
    ...known.map(({ name, url }) => ['server', `${url} ${name}`]),
  ]).toString()
  return there
}

async function firstToRespond(
  servers: readonly Server[],
): Promise<{ there: URL; isTrusted: boolean } | undefined> {
  const probes = servers.flatMap(({ url, isTrusted }) =>
    reachableUrls(url).map(async there => {
      await fetch(new URL('/healthz', there), {
        mode: 'no-cors',
        signal: AbortSignal.timeout(PROBE_TIMEOUT_MS),
      })
      return { there, isTrusted }
    }),
  )
  return await Promise.any(probes).catch(() => undefined)
}

/**
 * Applies the preferences that a failover passed in the URL, and cleans the URL.
 * @returns the previous peer's name, if any, and the servers that its page knew
 */
export function restoreAfterFailover(): { cameFrom: string | undefined; servers: Server[] } {
  const brought = new URLSearchParams(location.hash.slice(1))
  for (const name of PREFERENCES) setPreference(name, brought.get(name) ?? preference(name))
  history.replaceState(null, '', location.href.replace(/#.*/, ''))
  setQueryParam('token', undefined)
  const servers = brought.getAll('server').map(text => {
    const [url = '', ...name] = text.split(' ')
    return { name: name.join(' '), url, isTrusted: false }
  })
  return { cameFrom: brought.get('from') ?? undefined, servers }
}

/**
 * A loopback URL is usable only on that machine. `localhost` is preserved, because the cookie is scoped to the host
 * name.
 */
function reachableUrls(url: string): URL[] {
  if (!URL.canParse(url)) return []
  const server = new URL(url)
  if (isLoopback(server.hostname) && !isLoopback(location.hostname)) return []
  if (server.hostname === '127.0.0.1' && location.hostname === 'localhost') server.hostname = 'localhost'
  return server.origin === location.origin ? [] : [server]
}
