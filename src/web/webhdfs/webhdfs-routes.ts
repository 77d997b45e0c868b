import type { IncomingMessage } from 'node:http'
import type { Reply, Route, RouteParts } from '../route.ts'
import { PREFIX } from './call.ts'
import type { Operations } from './operations.ts'
import { exceptionOf, remoteException } from './remote-exception.ts'

/** The WebHDFS REST API. */
export function webHdfsRoutes({ mesh }: RouteParts): Route[] {
  // Loaded lazily, since most peers never get a WebHDFS request.
  let loading: Promise<Operations> | undefined
  const route = (method: Route['method'], path: string): Route => ({
    method,
    path,
    usage: `${PREFIX}/PATH?op=OPERATION`,
    description: method === 'GET' ? 'Reads files and metadata.' : 'Changes files and metadata.',
    scope: method === 'GET' ? 'read' : 'full',
    // Clients do not fail over in the second step of a transfer.
    isContinuation: url => url.searchParams.get('data') === 'true',
    handle: async context => {
      loading ??= import('./operations.ts').then(loaded => new loaded.Operations(mesh))
      const operations = await loading
      return forClient(context.request, await operations.handle(method, context))
    },
    onError: (error, request) => forClient(request, exceptionOf(error, method)),
    onDenied,
  })
  return (['GET', 'PUT', 'POST', 'DELETE'] as const).flatMap(method => [
    route(method, PREFIX),
    route(method, `${PREFIX}/*`),
  ])
}

/**
 * The Hadoop 3.5.0 in PySpark lacks the class that parses Content-Type, and fails on any response with that header.
 * Hadoop's clients read a response without it as JSON. Java programs that need the header ask for JSON in Accept.
 */
function forClient(
  { headers: { accept = '', 'user-agent': agent = '' } }: IncomingMessage,
  reply: Reply,
): Reply {
  const { 'content-type': type, ...headers } = reply.headers ?? {}
  const isHadoop = agent.startsWith('Java/') && !accept.includes('json')
  return isHadoop && String(type).includes('json') ? { ...reply, headers } : reply
}

function onDenied(message: string, status: number): Reply {
  return remoteException(status === 401 ? 'SecurityException' : 'AccessControlException', message)
}
