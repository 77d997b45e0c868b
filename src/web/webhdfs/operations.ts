import { ShoalError } from '../../base/index.ts'
import { retryIfReplaced } from '../../dht/client.ts'
import type { Mesh } from '../../node/index.ts'
import { WEBHDFS } from '../config.ts'
import { checkPageChange } from '../protected-paths.ts'
import type { Reply, RequestContext, Route } from '../route.ts'
import { getBlockLocations, getFileBlockLocations } from './block-locations.ts'
import { callOf, type Operation } from './call.ts'
import { isDataRequest } from './data-redirect.ts'
import { invalidParameter } from './parameters.ts'
import { getFileChecksum, open } from './reads.ts'
import { remoteException } from './remote-exception.ts'
import { append, create } from './writes.ts'
import * as changes from './changes.ts'
import * as lookups from './lookups.ts'

/** No mutation may be listed under GET, which a `read` token and `--http-open read` allow. */
export const OPERATIONS = {
  GET: {
    OPEN: open,
    GETFILESTATUS: lookups.getFileStatus,
    GETFILELINKSTATUS: lookups.getFileStatus,
    LISTSTATUS: lookups.listStatus,
    LISTSTATUS_BATCH: lookups.listStatusBatch,
    GETCONTENTSUMMARY: lookups.getContentSummary,
    GETQUOTAUSAGE: lookups.getQuotaUsage,
    GETFILECHECKSUM: getFileChecksum,
    GETHOMEDIRECTORY: lookups.getHomeDirectory,
    GETTRASHROOT: lookups.getTrashRoot,
    GETSTATUS: lookups.getStatus,
    GETSERVERDEFAULTS: lookups.getServerDefaults,
    GETDELEGATIONTOKEN: lookups.getDelegationToken,
    CHECKACCESS: lookups.checkAccess,
    GETFILEBLOCKLOCATIONS: getFileBlockLocations,
    GET_BLOCK_LOCATIONS: getBlockLocations,
  },
  PUT: {
    CREATE: create,
    MKDIRS: changes.mkdirs,
    RENAME: changes.rename,
    SETREPLICATION: changes.setReplication,
    SETPERMISSION: changes.setPermission,
    SETOWNER: changes.setOwner,
    SETTIMES: changes.setTimes,
    SETQUOTA: changes.setQuota,
    ALLOWSNAPSHOT: changes.allowSnapshot,
    CREATESNAPSHOT: changes.createSnapshot,
    RENAMESNAPSHOT: changes.renameSnapshot,
  },
  POST: { APPEND: append, CONCAT: changes.concat, TRUNCATE: changes.truncate },
  DELETE: { DELETE: changes.remove, DELETESNAPSHOT: changes.deleteSnapshot },
} satisfies Record<Route['method'], Record<string, Operation>>

/** HDFS operations that have no equivalent in the mesh. */
const UNSUPPORTED = /ACL|XATTR|LINK|STORAGE|ECPOLIC|ECCODECS|SNAPSHOT|DELEGATIONTOKEN|TRASHROOTS/

/** Dispatches a request by its `op` parameter, and limits concurrent transfers. */
export class Operations {
  readonly #mesh: Mesh
  readonly #transfers = { reads: 0, uploads: 0 }

  constructor(mesh: Mesh) {
    this.#mesh = mesh
  }

  async handle(method: Route['method'], context: RequestContext): Promise<Reply> {
    const call = callOf(this.#mesh, context)
    const op = call.query.required('op').toUpperCase()
    const operations: Partial<Record<string, Operation>> = OPERATIONS[method]
    const operation = operations[op]
    if (operation === undefined) return unknown(method, op)
    if (method !== 'GET')
      await checkPageChange(this.#mesh, [call.path, call.query.text('destination') ?? []].flat(), context)
    if (isDataRequest(call)) this.#beginTransfer(method === 'GET' ? 'reads' : 'uploads', context.signal)
    // A retry is safe, because nothing is sent before the operation returns.
    return await (method === 'GET' ? retryIfReplaced(async () => operation(call)) : operation(call))
  }

  /** @throws BUSY */
  #beginTransfer(kind: 'reads' | 'uploads', ended: AbortSignal): void {
    ended.throwIfAborted()
    const limit = kind === 'reads' ? WEBHDFS.readsMax : WEBHDFS.uploadsMax
    if (this.#transfers[kind] >= limit) {
      const message = `this peer has ${limit} open ${kind} over HTTP already; try again, or at another peer`
      throw new ShoalError('BUSY', { what: `${kind} over HTTP`, limit }, message)
    }
    this.#transfers[kind] += 1
    ended.addEventListener('abort', () => (this.#transfers[kind] -= 1), { once: true })
  }
}

function unknown(method: string, op: string): Reply {
  const [right] = Object.entries(OPERATIONS).find(([, operations]) => op in operations) ?? []
  if (right !== undefined) throw invalidParameter('op', `${op} needs the method ${right}, not ${method}`)
  if (UNSUPPORTED.test(op))
    return remoteException('UnsupportedOperationException', `Shoal does not support ${op}.`)
  throw invalidParameter('op', `there is no operation ${op}`)
}
