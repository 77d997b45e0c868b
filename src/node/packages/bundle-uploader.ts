import type { AbortOptions } from '../../base/index.ts'
import type { Bundle, Plan, RuntimeEnvOptions } from '../../rdd/client.ts'
import type { FileSystem } from '../files/file-system.ts'
import type { LocalProgress } from '../files/session-files.ts'

export interface BundleUploaderOptions extends Required<Pick<RuntimeEnvOptions, 'packages' | 'files'>> {
  onProgress: ((progress: LocalProgress) => void) | undefined
  onWarning: (text: string) => void
}

/** Stores the packages and files of one program in the mesh. */
export class BundleUploader {
  readonly files: FileSystem
  readonly options: BundleUploaderOptions

  constructor(files: FileSystem, options: BundleUploaderOptions) {
    this.files = files
    this.options = options
  }

  /** The bundle with what this plan and all earlier ones need; undefined when the plan needs none. */
  async bundleFor(_plan: Plan, _options: AbortOptions): Promise<Bundle | undefined> {
    return undefined
  }

  /** The same bundle for a detached job, for as long as the job's directory exists. */
  async pin(bundle: Bundle, _directory: string, _options: AbortOptions): Promise<Bundle> {
    return bundle
  }
}
