import { emitWarning } from '../../rdd/client.ts'
import { createLocal as createDatasets, type LocalDatasets, type LocalOptions } from '../../sql/index.ts'
import { checkFileOptions } from '../client/option-names.ts'
import { FileSystem } from '../files/file-system.ts'
import type { ShoalContext } from '../shoal-context.ts'
import { MachineFiles } from './machine-files.ts'
import { memoryFilePort } from './memory-file-port.ts'

/** Datasets, SQL and files in this process, without a mesh: `const mesh = createLocal({ files: { '/a.txt': 'one\ntwo' } })`. */
export function createLocal(options: LocalOptions = {}): LocalDatasets & Pick<ShoalContext, 'fs'> {
  const { files, onWarning = emitWarning } = { ...options }
  const datasets = createDatasets(options, new MachineFiles(files))
  const fs = new FileSystem(memoryFilePort(datasets.files.store))
  checkFileOptions(fs, onWarning)
  return Object.assign(datasets, { fs })
}
