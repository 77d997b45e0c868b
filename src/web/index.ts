/**
 * A peer's HTTP server: the web UI and its API, SQL over HTTP, WebHDFS and the metrics. `page` is the code for the browser.
 *
 * Read first: `http-server.ts`, `route.ts`, `request-handler.ts`, and `api/api-types.ts`, which is the contract with the page.
 */
export { startHttpServer, type HttpServer, type HttpServerOptions } from './http-server.ts'
