import { json, type Reply } from '../route.ts'
import { PREFIX, type Call } from './call.ts'

/**
 * In HDFS a name node sends the client on to a data node for the bytes, and clients insist on these two steps. Here both are at
 * the same door, and `data=true` marks the second one.
 */
export function isDataRequest({ query }: Call): boolean {
  return query.flag('data')
}

/** Sends the client to the address that it has used: behind a proxy or outside a container it can reach no other. */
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

/** Admission has checked it. */
function hostOf({ context }: Call): string {
  return context.request.headers.host ?? ''
}

function isSecure({ context: { request } }: Call): boolean {
  return 'encrypted' in request.socket || request.headers['x-forwarded-proto'] === 'https'
}
