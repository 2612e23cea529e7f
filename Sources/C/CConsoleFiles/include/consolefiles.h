// The files of the web console (the folders `Web` in Sources), embedded in the program.
#pragma once

int console_file_count(void);

// The name of a file, without its folder; `index` is below the count.
const char *console_file_name(int index);

// The content of a file: text in UTF-8 that ends with a zero byte.
const char *console_file_text(int index);
