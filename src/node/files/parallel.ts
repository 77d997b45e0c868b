export { inParallel } from '../../base/index.ts'
