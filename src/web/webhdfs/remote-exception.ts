import { toWire, type ErrorCode } from '../../base/index.ts'
import { json, type Reply } from '../route.ts'

/** The Java exception classes that clients distinguish, each with its package and HTTP status. */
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

/** Other codes become an IOException. That includes UNKNOWN_OUTCOME, which a client must not blindly retry. */
const OF_CODE: Partial<Record<ErrorCode, Exception>> = {
  CONFIG_INVALID: 'IllegalArgumentException',
  INVALID_PATH: 'IllegalArgumentException',
  BAD_MESSAGE: 'IllegalArgumentException',
  ACCESS_DENIED: 'AccessControlException',
  READ_ONLY: 'AccessControlException',
  ALREADY_EXISTS: 'FileAlreadyExistsException',
  IS_A_DIRECTORY: 'FileAlreadyExistsException',
  NOT_A_DIRECTORY: 'ParentNotDirectoryException',
  DIRECTORY_NOT_EMPTY: 'PathIsNotEmptyDirectoryException',
  WRITE_CONFLICT: 'AlreadyBeingCreatedException',
  QUOTA_EXCEEDED: 'DSQuotaExceededException',
  BUSY: 'RetriableException',
  // This makes an HA client fail over to the next peer.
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

/** Maps an error to the RemoteException that HDFS would return. */
export function exceptionOf(error: unknown, method: string): Reply {
  const { code, message, details } = toWire(error)
  const path = String(details['path'])
  // PyPI's hdfs package detects a missing path by this wording.
  if (code === 'NOT_FOUND' && details['replaced'] !== true)
    return remoteException('FileNotFoundException', `File does not exist: ${path}`)
  if (code === 'NOT_A_DIRECTORY' && method === 'GET')
    return remoteException('FileNotFoundException', `Directory does not exist: ${message}`)
  if (code === 'IS_A_DIRECTORY' && method !== 'PUT')
    return remoteException('FileNotFoundException', `Path is not a file: ${path}`)
  if (code === 'QUOTA_EXCEEDED' && details['what'] === 'names')
    return remoteException('NSQuotaExceededException', message)
  // This peer is stopping. A write may still have taken effect, so only reads fail over.
  if (code === 'CANCELLED' && method === 'GET') return remoteException('StandbyException', message)
  if (code === 'UNREACHABLE' && details['reason'] === 'stopping')
    return remoteException('StandbyException', message)
  return remoteException(OF_CODE[code] ?? 'IOException', message)
}
