import { text, type Reply, type Route, type RequestContext } from '../route.ts'
import { readPageFiles, type PageFiles } from './page-files.ts'

/** All views share one HTML document; routing is client-side. */
const VIEWS = ['/', '/jobs', '/jobs/*', '/streams/*', '/files', '/files/*', '/sql', '/how', '/how/*']

/** Serves the web UI's static assets, which are read on the first request. */
export function pageRoutes(): Route[] {
  let reading: Promise<PageFiles> | undefined
  const read = (): Promise<PageFiles> =>
    (reading ??= readPageFiles().catch((error: unknown) => {
      reading = undefined
      throw error
    }))
  const view = async (): Promise<Reply> => {
    const { html, policy } = await read()
    return {
      headers: { 'content-type': 'text/html; charset=utf-8', 'content-security-policy': policy },
      body: html,
    }
  }
  const file = async ({ url, request }: RequestContext): Promise<Reply> => {
    const found = (await read()).files.get(url.pathname)
    if (found === undefined) return text('The web UI has no such file.', 404)
    const headers = { 'content-type': found.type, 'cache-control': 'private, no-cache', etag: found.etag }
    return request.headers['if-none-match'] === found.etag
      ? { status: 304, headers }
      : { headers, body: found.text }
  }
  return [
    ...VIEWS.map((path): Route => ({
      method: 'GET',
      path,
      description: 'The web UI.',
      scope: 'read',
      handle: view,
    })),
    {
      method: 'GET',
      path: '/page/*',
      description: 'Scripts and styles of the web UI.',
      scope: 'read',
      handle: file,
    },
  ]
}
