import type { SqlContext } from '../sql/client.ts'
import type { FileSystem } from './files/file-system.ts'

/** The methods of `fs` that read. */
type Reading = 'get' | 'text' | 'head' | 'tail' | 'ls' | 'stat' | 'glob' | 'walk'
/** The methods of `fs` that write or change the namespace. */
type Changing = 'put' | 'append' | 'mkdir' | 'mv' | 'rename' | 'rm'
/** The methods of `fs` that copy. */
type Copying = 'cp' | 'cpTree' | 'upload' | 'uploadTree' | 'download' | 'downloadTree'

/**
 * What {@link connect} and {@link createLocal} have in common. A job that takes this type runs on a mesh and in a unit
 * test.
 */
export interface ShoalContext extends SqlContext, AsyncDisposable {
  /** The methods of `mesh.fs` that do not depend on replicas, snapshots or the trash. */
  readonly fs: Pick<FileSystem, Reading | Changing | Copying>
  /** Cancels running jobs, and releases the context's resources. */
  close(): Promise<void>
}
