import { messageOf } from '../../../base/caught-value.ts'
import type { ChangeTarget } from '../../api/api-types.ts'
import { linkTo } from './address.ts'
import { ApiError, getJson, send } from './api-client.ts'
import { randomId } from './random-id.ts'

export interface Upload {
  readonly file: File
  readonly path: string
  /**
   * `taken`: the name exists, and the user must choose whether to replace it. `swapping`: the new file is being moved into
   * its place, which cannot be cancelled.
   */
  state: 'waiting' | 'sending' | 'swapping' | 'stored' | 'taken' | 'failed'
  /** The file that the user has agreed to replace. */
  approved?: ChangeTarget['entry']
  /** The file that had its name when it was last checked. */
  existing?: ChangeTarget['entry']
  sentBytes: number
  reason: string
}

/** Uploads files through WebHDFS, one at a time. Uploads continue across navigation. */
export class Uploads {
  all: Upload[] = []
  /** How many were stored so far. */
  stored = 0
  readonly #onChange: () => void
  #isBusy = false
  #request: XMLHttpRequest | undefined

  constructor(onChange: () => void) {
    this.#onChange = onChange
    addEventListener('beforeunload', event => {
      if (this.#isBusy) event.preventDefault()
    })
  }

  add(folder: string, files: Iterable<File>): void {
    this.all = this.all.filter(({ state }) => state !== 'stored')
    for (const file of files) {
      const path = `${folder === '/' ? '' : folder}/${file.name}`
      this.all.push({ file, path, state: 'waiting', sentBytes: 0, reason: '' })
    }
    this.#next()
  }

  replace(upload: Upload): void {
    upload.approved = upload.existing
    upload.sentBytes = 0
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
    if (upload !== undefined && !this.#isBusy) void this.#run(upload)
    this.#onChange()
  }

  async #run(upload: Upload): Promise<void> {
    this.#isBusy = true
    upload.state = 'sending'
    try {
      upload.state = await this.#store(upload)
      if (upload.state === 'stored') this.stored++
    } catch (error) {
      upload.state = 'failed'
      upload.reason = messageOf(error)
    }
    this.#isBusy = false
    this.#next()
  }

  async #store(upload: Upload): Promise<'stored' | 'taken'> {
    const { path, file } = upload
    // Check first: browsers do not read an error response while sending, so a large upload would end in a broken
    // connection.
    if (await mustAsk(upload)) return 'taken'
    if (upload.existing === undefined) {
      await this.#create(path, upload)
      return 'stored'
    }
    // An overwrite would delete the old file, whereas a rename moves it to the trash. The leader sweeps this folder.
    const staged = `/.sessions/upload-${randomId()}/${file.name}`
    await this.#create(staged, upload)
    upload.state = 'swapping'
    this.#onChange()
    // A large upload takes minutes.
    if (await mustAsk(upload)) return 'taken'
    await send(
      'PUT',
      linkTo('webhdfs/v1', staged, { op: 'RENAME', destination: path, renameoptions: 'OVERWRITE' }),
    )
    return 'stored'
  }

  /**
   * Uses XHR because `fetch` reports no upload progress. There is no timeout: the user can cancel, and the server ends
   * idle requests.
   */
  async #create(path: string, upload: Upload): Promise<void> {
    if (!this.all.includes(upload)) throw new Error('it was cancelled')
    const request = (this.#request = new XMLHttpRequest())
    request.open('PUT', linkTo('webhdfs/v1', path, { op: 'CREATE', data: 'true' }))
    request.setRequestHeader('x-shoal', 'page')
    request.upload.addEventListener('progress', ({ loaded }) => {
      upload.sentBytes = loaded
      this.#onChange()
    })
    request.send(upload.file)
    await new Promise(ended => request.addEventListener('loadend', ended))
    if (request.status === 0)
      throw new Error('the connection broke, or the file cannot be read; “shoal fs put” gives details')
    if (request.status !== 201) throw new ApiError(request.status, request.responseText)
  }
}

/**
 * Updates `existing`. @returns whether that is a file which the user has not agreed to replace
 * @throws if no file may be stored at the path
 */
async function mustAsk(upload: Upload): Promise<boolean> {
  const { path, approved } = upload
  const { entry, refusal } = await getJson('files/target', new URLSearchParams({ path }).toString())
  if (refusal !== undefined) throw new Error(refusal)
  if (entry?.type === 'directory') throw new Error('a folder has this name')
  upload.existing = entry
  const identity = ['fileId', 'sizeBytes', 'modifiedMs'] as const
  return entry !== undefined && identity.some(field => entry[field] !== approved?.[field])
}
