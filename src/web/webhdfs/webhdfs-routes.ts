import type { Answer, Route, RouteParts } from '../route.ts'
import { PREFIX } from './call.ts'
import type { Operations } from './operations.ts'
import { exceptionOf, remoteException } from './remote-exception.ts'

/** The files of the mesh, for every tool that speaks to HDFS over HTTP. */
export function webHdfsRoutes({ mesh }: RouteParts): Route[] {
  // Most peers are never asked, and should not pay for the code.
  let loading: Promise<Operations> | undefined
  const route = (method: Route['method'], path: string): Route => ({
    method,
    path,
    answer: async visit => {
      loading ??= import('./operations.ts').then(loaded => new loaded.Operations(mesh))
      return await (await loading).answer(method, visit)
    },
    failure: error => exceptionOf(error, method),
    refusal,
  })
  return (['GET', 'PUT', 'POST', 'DELETE'] as const).flatMap(method => [
    route(method, PREFIX),
    route(method, `${PREFIX}/*`),
  ])
}

function refusal(message: string, status: number): Answer {
  return remoteException(status === 401 ? 'SecurityException' : 'AccessControlException', message)
}
