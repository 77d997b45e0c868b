export { withFailover } from '../../base/index.ts'
