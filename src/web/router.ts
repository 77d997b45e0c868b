import findMyWay from 'find-my-way'
import type { Route } from './route.ts'

/** A matched route, with its decoded path parameters. */
export interface RouteMatch {
  route: Route
  params: Record<string, string | undefined>
}

/** Finds the route for a request. */
export class Router {
  readonly #tree = findMyWay({ ignoreTrailingSlash: true, maxParamLength: 4_096 })

  constructor(routes: readonly Route[]) {
    for (const route of routes) {
      const methods = route.method === 'GET' ? (['GET', 'HEAD'] as const) : [route.method]
      this.#tree.on([...methods], route.path, () => {}, route)
    }
  }

  find(method: string, path: string): RouteMatch | undefined {
    const found = this.#tree.find(method as findMyWay.HTTPMethod, path)
    if (found === null) return undefined
    const { store, params } = found as { store: Route; params: RouteMatch['params'] }
    return { route: store, params }
  }
}
