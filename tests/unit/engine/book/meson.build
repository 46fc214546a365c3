# SPDX-License-Identifier: BSD-2-Clause
# The test is the ledger's coordinator, so it does not link the real one.
test('book-ledger',
    executable('test_book_ledger', 'test_ledger.c', 'fake_coordinator.c', link_with: lib_book,
        include_directories: inc, dependencies: [core, dep_cmocka]),
    suite: 'unit')
test('book-bases',
    executable('test_book_bases', 'test_bases.c', 'fake_coordinator.c', link_with: lib_book,
        include_directories: inc, dependencies: [core, dep_cmocka]),
    suite: 'unit')
test('book-mirror',
    executable('test_book_mirror', 'test_mirror.c', 'fake_coordinator.c', link_with: lib_book,
        include_directories: inc, dependencies: [core, dep_cmocka]),
    suite: 'unit')
test('book-keyring',
    executable('test_book_keyring', 'test_keyring.c', link_with: lib_book,
        include_directories: inc, dependencies: dep_cmocka),
    suite: 'unit')
