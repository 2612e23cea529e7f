/* SwiftPM embeds every module in a debug program, for a debugger. That is a quarter of the program's size. */
SECTIONS { /DISCARD/ : { *(.swift_ast) } } INSERT AFTER .text;
