import { json, type Reply } from '../route.ts'
import { PREFIX, type Call } from './call.ts'

/**
 * In HDFS the name node redirects the client to a data node, and clients require these two steps. Here one server
 * handles both, and `data=true` marks the second.
 */
export function isDataRequest({ query }: Call): boolean {
  return query.flag('data')
}

/** Redirects to the host that the client used: behind a proxy or outside a container it can reach no other. */
export function redirectToData(call: Call, op: string): Reply {
  const given = [...call.context.url.searchParams].filter(([name]) => !/^(op|data|noredirect)$/i.test(name))
  const query = new URLSearchParams([['op', op], ['data', 'true'], ...given])
  // fsspec makes the address for APPEND by replacing each CREATE in this one.
  const path = encodedPath(call).replaceAll('CREATE', 'CRE%41TE')
  const location = `${isSecure(call) ? 'https' : 'http'}://${hostOf(call)}${PREFIX}${path}?${query.toString()}`
  return call.query.flag('noredirect') ? json({ Location: location }) : { status: 307, headers: { location } }
}

/** `webhdfs://10.0.0.1:4040/data/flights.csv` */
export function fileUri(call: Call): string {
  return `${isSecure(call) ? 'swebhdfs' : 'webhdfs'}://${hostOf(call)}${encodedPath(call)}`
}

function encodedPath({ path }: Call): string {
  return path.split('/').map(encodeURIComponent).join('/')
}

/** `AccessControl` has validated the Host header. */
function hostOf({ context }: Call): string {
  return context.request.headers.host ?? ''
}

function isSecure({ context: { request } }: Call): boolean {
  return 'encrypted' in request.socket || request.headers['x-forwarded-proto'] === 'https'
}
