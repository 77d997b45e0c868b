// Plain JavaScript on purpose: what `import … from 'shoal'` reaches first must be readable for an older Node.
import { pathToFileURL } from 'node:url'
import { nodeTooOld } from './node-version.cjs'
import { moduleFile } from './program.cjs'

const tooOld = nodeTooOld()
if (tooOld !== undefined) throw tooOld

// A static import would be read before the check.
export const {
  connect,
  createLocal,
  createPeer,
  everywhere,
  formatTaskOutput,
  Mesh,
  portableHash,
  RDD,
  ShoalError,
  StorageLevel,
  Table,
  viewJob,
} = await import(pathToFileURL(moduleFile('index')).href)
