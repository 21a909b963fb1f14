package snapshot

import (
	"os"
	"syscall"
	"unsafe"
)

const madvisePopulateWrite = 23 // MADV_POPULATE_WRITE

// prefault asks the kernel to map new memory, with one call for each run of adjacent areas. That is
// cheaper than a fault for each page. It changes no byte. Kernels before 5.14 refuse the call,
// and then map the pages at the first write.
func prefault(areas [][]byte) {
	address := func(area []byte) uintptr { return uintptr(unsafe.Pointer(unsafe.SliceData(area))) }
	for len(areas) > 0 {
		end := address(areas[0])
		start := end - end%uintptr(os.Getpagesize())
		for len(areas) > 0 && address(areas[0]) == end {
			end += uintptr(len(areas[0]))
			areas = areas[1:]
		}
		syscall.Syscall(syscall.SYS_MADVISE, start, end-start, madvisePopulateWrite)
	}
}
