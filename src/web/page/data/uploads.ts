import { linkTo } from './address.ts'
import { ApiError } from './ask.ts'

export interface Upload {
  readonly file: File
  readonly path: string
  /** `taken`: the name is, and the reader is asked. */
  state: 'waiting' | 'sending' | 'stored' | 'taken' | 'failed'
  overwrite: boolean
  sentBytes: number
  reason: string
}

/** Sends files through WebHDFS, one after the other. They go on while the reader looks at other views. */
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

  /** Of a file that was not sent whole, nothing becomes visible. */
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
    // Browsers do not read a refusal while they send, so a large file would end in a broken connection.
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

  /** `fetch` does not tell how far it is. The reader can cancel, and the door ends a request that stands still. */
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
