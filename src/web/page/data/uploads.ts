import { linkTo } from './address.ts'
import { ApiError } from './api-client.ts'

export interface Upload {
  readonly file: File
  readonly path: string
  /** `taken`: the name exists, and the user must choose whether to replace it. */
  state: 'waiting' | 'sending' | 'stored' | 'taken' | 'failed'
  overwrite: boolean
  sentBytes: number
  reason: string
}

/** Uploads files through WebHDFS, one at a time. Uploads continue across navigation. */
export class Uploads {
  all: Upload[] = []
  /** How many were stored so far. */
  stored = 0
  readonly #onChange: () => void
  #request: XMLHttpRequest | undefined

  constructor(onChange: () => void) {
    this.#onChange = onChange
    addEventListener('beforeunload', event => {
      if (this.#request !== undefined) event.preventDefault()
    })
  }

  add(folder: string, files: Iterable<File>): void {
    this.all = this.all.filter(({ state }) => state !== 'stored')
    for (const file of files) {
      const path = `${folder === '/' ? '' : folder}/${file.name}`
      this.all.push({ file, path, state: 'waiting', overwrite: false, sentBytes: 0, reason: '' })
    }
    this.#next()
  }

  replace(upload: Upload): void {
    upload.overwrite = true
    upload.state = 'waiting'
    this.#next()
  }

  /** Cancels an upload. A partial file never becomes visible. */
  drop(upload: Upload): void {
    this.all = this.all.filter(each => each !== upload)
    if (upload.state === 'sending') this.#request?.abort()
    this.#onChange()
  }

  #next(): void {
    const upload = this.all.find(({ state }) => state === 'waiting')
    if (upload !== undefined && this.#request === undefined) void this.#store(upload)
    this.#onChange()
  }

  async #store(upload: Upload): Promise<void> {
    const { path, overwrite } = upload
    upload.state = 'sending'
    // Check first: browsers do not read an error response while sending, so a large upload would end in a broken
    // connection.
    const isTaken =
      !overwrite &&
      (await this.#send('GET', linkTo('webhdfs/v1', path, { op: 'GETFILESTATUS' }))).status === 200
    if (isTaken) upload.state = 'taken'
    else if (this.all.includes(upload)) {
      const link = linkTo('webhdfs/v1', path, { op: 'CREATE', data: 'true', overwrite: `${overwrite}` })
      const { status, responseText } = await this.#send('PUT', link, upload)
      upload.state = status === 201 ? 'stored' : 'failed'
      upload.reason =
        status === 0
          ? 'the connection broke, or the file cannot be read; “shoal fs put” gives details'
          : new ApiError(status, responseText).message
      if (status === 201) this.stored++
    }
    this.#request = undefined
    this.#next()
  }

  /**
   * Uses XHR because `fetch` reports no upload progress. There is no timeout: the user can cancel, and the server ends
   * idle requests.
   */
  async #send(method: string, link: string, upload?: Upload): Promise<XMLHttpRequest> {
    const request = (this.#request = new XMLHttpRequest())
    request.open(method, link)
    request.setRequestHeader('x-shoal', 'page')
    request.upload.addEventListener('progress', ({ loaded }) => {
      if (upload !== undefined) upload.sentBytes = loaded
      this.#onChange()
    })
    request.send(upload?.file)
    await new Promise(ended => request.addEventListener('loadend', ended))
    return request
  }
}
