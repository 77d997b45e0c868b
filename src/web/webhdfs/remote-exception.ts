import { toWire, type ErrorCode } from '../../base/index.ts'
import { json, type Reply } from '../route.ts'

/** The Java classes by which clients tell errors apart: their packages, and the status that comes with each. */
const EXCEPTIONS = {
  IllegalArgumentException: ['java.lang', 400],
  HadoopIllegalArgumentException: ['org.apache.hadoop', 400],
  UnsupportedOperationException: ['java.lang', 400],
  SecurityException: ['java.lang', 401],
  IOException: ['java.io', 403],
  EOFException: ['java.io', 403],
  AccessControlException: ['org.apache.hadoop.security', 403],
  FileAlreadyExistsException: ['org.apache.hadoop.fs', 403],
  ParentNotDirectoryException: ['org.apache.hadoop.fs', 403],
  PathIsNotEmptyDirectoryException: ['org.apache.hadoop.fs', 403],
  AlreadyBeingCreatedException: ['org.apache.hadoop.hdfs.protocol', 403],
  DSQuotaExceededException: ['org.apache.hadoop.hdfs.protocol', 403],
  NSQuotaExceededException: ['org.apache.hadoop.hdfs.protocol', 403],
  RetriableException: ['org.apache.hadoop.ipc', 403],
  StandbyException: ['org.apache.hadoop.ipc', 403],
  FileNotFoundException: ['java.io', 404],
  RuntimeException: ['java.lang', 500],
} as const
type Exception = keyof typeof EXCEPTIONS

/** All others are an IOException. Among them is UNKNOWN_OUTCOME, after which a client must not simply ask again. */
const OF_CODE: Partial<Record<ErrorCode, Exception>> = {
  CONFIG_INVALID: 'IllegalArgumentException',
  INVALID_PATH: 'IllegalArgumentException',
  BAD_MESSAGE: 'IllegalArgumentException',
  READ_ONLY: 'AccessControlException',
  ALREADY_EXISTS: 'FileAlreadyExistsException',
  IS_A_DIRECTORY: 'FileAlreadyExistsException',
  NOT_A_DIRECTORY: 'ParentNotDirectoryException',
  DIRECTORY_NOT_EMPTY: 'PathIsNotEmptyDirectoryException',
  WRITE_CONFLICT: 'AlreadyBeingCreatedException',
  QUOTA_EXCEEDED: 'DSQuotaExceededException',
  BUSY: 'RetriableException',
  // A client that knows several peers asks the next one.
  NO_QUORUM: 'StandbyException',
  NOT_LEADER: 'StandbyException',
  INTERNAL: 'RuntimeException',
}

export function remoteException(exception: Exception, message: string): Reply {
  const [javaPackage, status] = EXCEPTIONS[exception]
  return json(
    { RemoteException: { exception, javaClassName: `${javaPackage}.${exception}`, message } },
    status,
  )
}

/** What HDFS would answer for an error of the mesh. */
export function exceptionOf(error: unknown, method: string): Reply {
  const { code, message, details } = toWire(error)
  const path = String(details['path'])
  // PyPI's hdfs tells a missing path by these words.
  if (code === 'NOT_FOUND' && details['replaced'] !== true)
    return remoteException('FileNotFoundException', `File does not exist: ${path}`)
  if (code === 'NOT_A_DIRECTORY' && method === 'GET')
    return remoteException('FileNotFoundException', `Directory does not exist: ${message}`)
  if (code === 'IS_A_DIRECTORY' && method !== 'PUT')
    return remoteException('FileNotFoundException', `Path is not a file: ${path}`)
  if (code === 'QUOTA_EXCEEDED' && details['what'] === 'names')
    return remoteException('NSQuotaExceededException', message)
  // This peer stops. A change may have been made all the same, so only readers are sent to the next one.
  if (code === 'CANCELLED' && method === 'GET') return remoteException('StandbyException', message)
  return remoteException(OF_CODE[code] ?? 'IOException', message)
}
