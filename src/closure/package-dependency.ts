/** A package that closures depend on. */
export interface PackageDependency {
  /** The name of the package. */
  name: string
  /** Its version in the program that captured the closure; undefined if it is not installed there. */
  version?: string
  /** The real path of its folder in the program. If set, the package is shipped; otherwise peers must have it. */
  root?: string
  /** A closure names a class that the package does not export, which a peer of 0.8.0 cannot find. */
  hasInnerClasses?: true
  /** Only in plans of 0.8.0 and earlier, which can do without the package on a peer that it does not fit. */
  isOptional?: true
}

/** The packages that a shared variable's encoded value depends on. A closure that holds these bytes needs them too. */
export const packagesInBytes = new WeakMap<object, readonly PackageDependency[]>()
