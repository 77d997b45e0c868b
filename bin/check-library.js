// Plain JavaScript on purpose. A module of its own, so that it runs before the other imports of `library.js`.
import { bundled, nodeTooOld, otherRuntime } from './node-version.cjs'

const unfit = otherRuntime('Bun') ?? nodeTooOld() ?? bundled()
if (unfit !== undefined) throw unfit
