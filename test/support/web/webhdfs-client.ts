import { request, type ClientRequest } from 'node:http'

/** A WebHDFS client for one HTTP server. A `query` begins with the name of the operation: `OPEN&offset=5`. */
export class WebHdfsClient {
  readonly url: string
  readonly token: string

  constructor(url: string, token: string) {
    this.url = url
    this.token = token
  }

  address(path: string, query: string): string {
    const encoded = path.split('/').map(encodeURIComponent).join('/')
    return `${this.url}webhdfs/v1${encoded}?op=${query}&delegation=${this.token}`
  }

  async ask(method: string, path: string, query: string, init: RequestInit = {}): Promise<Response> {
    return await fetch(this.address(path, query), { method, ...init })
  }

  async json(method: string, path: string, query: string): Promise<unknown> {
    return await (await this.ask(method, path, query)).json()
  }

  /** Status, class and message of an error, as one line. */
  async failure(method: string, path: string, query: string, init: RequestInit = {}): Promise<string> {
    const answer = await this.ask(method, path, query, init)
    const { RemoteException: error } = (await answer.json()) as {
      RemoteException: { exception: string; message: string }
    }
    return `${answer.status} ${error.exception}: ${error.message}`
  }

  /** Begins the second step of CREATE. The caller writes the body; `status` is undefined when the connection breaks. */
  upload(path: string, query = ''): { body: ClientRequest; status: Promise<number | undefined> } {
    const { promise: status, resolve } = Promise.withResolvers<number | undefined>()
    const body = request(this.address(path, `CREATE&data=true${query}`), { method: 'PUT' }, answer =>
      resolve(answer.resume().statusCode),
    )
    return { body: body.on('error', () => resolve(undefined)), status }
  }
}
