import { ShoalError } from '../errors.ts'

export function notFound(path: string): ShoalError<'NOT_FOUND'> {
  return new ShoalError('NOT_FOUND', { path }, `${path} does not exist`)
}

export function alreadyExists(path: string): ShoalError<'ALREADY_EXISTS'> {
  return new ShoalError('ALREADY_EXISTS', { path }, `${path} exists already`)
}

export function notADirectory(path: string): ShoalError<'NOT_A_DIRECTORY'> {
  return new ShoalError('NOT_A_DIRECTORY', { path }, `${path} is a file, not a directory`)
}

export function isADirectory(path: string): ShoalError<'IS_A_DIRECTORY'> {
  return new ShoalError('IS_A_DIRECTORY', { path }, `${path} is a directory, not a file`)
}

export function discardedCopy(path: string): ShoalError<'NOT_FOUND'> {
  return new ShoalError(
    'NOT_FOUND',
    { path },
    `${path} does not exist: newFiles() keeps the copies of only its latest file: inputs and workbooks, so create the dataset again`,
  )
}
